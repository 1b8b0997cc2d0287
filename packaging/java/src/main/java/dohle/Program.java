package dohle;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Unpacks the bundled program into the user's cache directory, once for each build. */
final class Program {
    private static final int EXIT_SECONDS = 30;
    private static final String CPU = System.getProperty("os.arch").replace("amd64", "x86_64");
    private static final String LOADER = CPU.equals("x86_64") ? "/lib64/ld-linux-x86-64.so.2" : "/lib/ld-linux-aarch64.so.1";

    /** The directory below native/ whose program runs here. Null until it is first needed. */
    private static String chosen;

    private Program() {}

    static synchronized String find() throws IOException {
        String override = System.getenv("DOHLE");
        if (override != null && !override.isEmpty()) return override;
        if (chosen == null) chosen = choose();
        return install(chosen);
    }

    /** On Linux, prefers the program for glibc. The one for musl is static, and runs on every Linux. */
    private static String choose() throws IOException {
        String system = System.getProperty("os.name");
        if (system.equals("Mac OS X") && has(CPU + "-macos")) return CPU + "-macos";
        boolean glibc = has(CPU);
        boolean musl = has(CPU + "-musl");
        if (!system.equals("Linux") || !(glibc || musl)) throw unsupported("has no program for " + system + " on " + CPU);
        if (glibc && Files.exists(Path.of(LOADER)) && (!musl || runs(install(CPU)))) return CPU;
        if (!musl) throw needsGlibc();
        return CPU + "-musl";
    }

    private static boolean has(String folder) {
        return Program.class.getResource("native/" + folder + "/index") != null;
    }

    /**
     * Waits for the process, and kills it if that takes too long. It works in a thread that a test's timeout has
     * interrupted. Process.onExit would need the common pool, which the tests' own tasks may occupy.
     */
    static int exitCode(Process process) {
        boolean interrupted = false;
        while (process.isAlive()) {
            try {
                if (!process.waitFor(EXIT_SECONDS, TimeUnit.SECONDS)) process.destroyForcibly();
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        if (interrupted) Thread.currentThread().interrupt();
        return process.exitValue();
    }

    private static boolean runs(String program) {
        try {
            Process process = new ProcessBuilder(program, "--version").redirectErrorStream(true).redirectOutput(Redirect.DISCARD).start();
            return exitCode(process) == 0;
        } catch (IOException e) {
            return false;
        }
    }

    private static String install(String folder) throws IOException {
        List<String> index = List.of(text(folder + "/index").split("\n"));
        String cache = System.getenv("XDG_CACHE_HOME");
        Path parent = cache == null || cache.isEmpty() ? Path.of(System.getProperty("user.home"), ".cache") : Path.of(cache);
        Path home = parent.resolve("dohle").resolve(index.get(0));
        try {
            if (!Files.isDirectory(home)) unpack(folder, index.subList(1, index.size()), home);
        } catch (IOException e) {
            throw new DohleException("could not unpack dohle into " + home + "; set XDG_CACHE_HOME to a writable directory", e);
        }
        return home.resolve("bin/dohle").toString();
    }

    static DohleException needsGlibc() throws IOException {
        return unsupported("needs Linux with glibc " + text(CPU + "/platform").trim().split(" ")[1] + " or newer");
    }

    private static DohleException unsupported(String reason) {
        return new DohleException(
                "this package of Dohle " + reason + ". Build the package for this system, or run Dohle's container image: see docs/testing.md.");
    }

    private static String text(String name) throws IOException {
        try (InputStream in = Program.class.getResourceAsStream("native/" + name)) {
            return new String(in.readAllBytes(), UTF_8);
        }
    }

    /** Renames a complete directory into place, since several JVMs may do this at once. */
    private static void unpack(String folder, List<String> names, Path home) throws IOException {
        Path partial = Files.createTempDirectory(Files.createDirectories(home.getParent()), "partial-");
        try {
            for (String name : names) {
                Files.createDirectories(partial.resolve(name).getParent());
                try (InputStream in = Program.class.getResourceAsStream("native/" + folder + "/" + name)) {
                    Files.copy(in, partial.resolve(name));
                }
            }
            Files.setPosixFilePermissions(partial.resolve("bin/dohle"), PosixFilePermissions.fromString("rwxr-xr-x"));
            Files.move(partial, home, StandardCopyOption.ATOMIC_MOVE);
        } catch (IOException e) {
            try (Stream<Path> paths = Files.walk(partial)) {
                paths.sorted(Comparator.reverseOrder()).map(Path::toFile).forEach(File::delete);
            }
            if (!Files.isDirectory(home)) throw e;
        }
    }
}
