package dohle;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.io.ByteArrayOutputStream;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** The process of {@code dohle start --test}, its control protocol (docs/faults.md) and its log. */
final class Server {
    final JsonObject ready;
    private final Process process;
    private final InputStream logFile;
    private final ByteArrayOutputStream log = new ByteArrayOutputStream();
    private volatile boolean closed;

    Server(Options options, List<String> arguments) throws IOException {
        String program = Program.find();
        Path path = Files.createTempFile("dohle-log-", "");
        try {
            ProcessBuilder builder = new ProcessBuilder(options.command(program)).redirectError(path.toFile());
            builder.command().addAll(arguments);
            builder.environment().put("DOHLE_NEW_SESSION", "1"); // Ctrl-C must not end it before the shutdown hooks have run.
            process = builder.start();
            logFile = new FileInputStream(path.toFile());
        } finally {
            Files.delete(path);
        }
        try {
            ready = read("dohle did not start");
        } catch (IOException | RuntimeException e) {
            end();
            if (log().contains("version `GLIBC_")) throw Program.needsGlibc();
            throw e;
        }
    }

    synchronized JsonObject send(String line) {
        if (closed) throw new DohleException("dohle is closed");
        try {
            process.getOutputStream().write((line + "\n").getBytes(UTF_8));
            process.getOutputStream().flush();
            return read("dohle has exited");
        } catch (IOException e) {
            throw new DohleException("dohle has exited. Its log:\n" + log());
        }
    }

    String log() {
        synchronized (log) {
            try {
                if (!closed) logFile.transferTo(log);
            } catch (IOException e) {
                throw new DohleException("could not read the log", e);
            }
            return log.toString(UTF_8);
        }
    }

    void close() {
        if (!closed && end() != 0) {
            throw new DohleException("dohle exited with code " + process.exitValue() + ". Its log:\n" + log());
        }
    }

    private JsonObject read(String failure) throws IOException {
        String line = process.inputReader(UTF_8).readLine();
        if (line == null) throw new DohleException(failure + ". Its log:\n" + log());
        return JsonParser.parseString(line).getAsJsonObject();
    }

    private int end() {
        process.destroy();
        int code = Program.exitCode(process);
        synchronized (log) {
            try (logFile) {
                logFile.transferTo(log);
            } catch (IOException e) {
                throw new DohleException("could not read the log", e);
            } finally {
                closed = true;
            }
        }
        return code;
    }
}
