package dohle;

/** The server could not start, has exited, or refused a command. */
public final class DohleException extends RuntimeException {
    private static final long serialVersionUID = 1;

    DohleException(String message) {
        super(message);
    }

    DohleException(String message, Throwable cause) {
        super(message + ": " + cause, cause);
    }
}
