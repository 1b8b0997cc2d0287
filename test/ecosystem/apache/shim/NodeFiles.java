package shim;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.common.utils.Utils;

/**
 * Keeps the files of a failed test. Kafka's harnesses delete the log directories before JUnit reports
 * the result, so the directories are moved aside instead, until the test is over.
 */
public final class NodeFiles {
    private final Node node;
    private final Path home;
    /** Where a log directory has been moved to, by its configured path. */
    private final Map<Path, Path> moved = new ConcurrentHashMap<>();

    NodeFiles(Node node, Path home) {
        this.node = node;
        this.home = home;
    }

    /** Called before Utils.delete(). */
    public static void beforeDelete(File tree) throws IOException {
        TestContext context = TestContext.current();
        if (tree == null || context.over || !context.keepsFiles) {
            return;
        }
        for (Node node : context.nodes) {
            if (!node.running()) {
                node.files.moveAside(tree.toPath().toAbsolutePath());
            }
        }
    }

    private Set<Path> directories() {
        Set<Path> all = new LinkedHashSet<>();
        node.config.logDirs().forEach(directory -> all.add(Path.of(directory).toAbsolutePath()));
        all.add(Path.of(node.config.metadataLogDir()).toAbsolutePath());
        return all;
    }

    private synchronized void moveAside(Path tree) throws IOException {
        for (Path directory : directories()) {
            if (directory.startsWith(tree) && Files.isDirectory(directory) && isTemporary(directory)) {
                moved.put(directory, Files.move(directory, Files.createTempDirectory(home, "deleted").resolve("files")));
            }
        }
    }

    private static boolean isTemporary(Path path) {
        return path.startsWith(System.getProperty("java.io.tmpdir"));
    }

    /** Copies the configuration, the log and the log directories of each node, and the remote storage, into a new directory. */
    static void keep(TestContext context, Path target) throws IOException, InterruptedException {
        Files.createDirectory(target);
        Set<String> stores = new LinkedHashSet<>();
        for (Node node : context.nodes) {
            node.files.copyTo(Files.createDirectory(unusedName(target, "node-" + node.id)));
            if (node.remoteDirectory != null) {
                stores.add(node.remoteDirectory);
            }
        }
        for (String store : stores) {
            copy(Path.of(store), unusedName(target, "remote-storage"));
        }
    }

    private void copyTo(Path target) throws IOException, InterruptedException {
        copy(home.resolve("server.properties"), target.resolve("server.properties"));
        copy(home.resolve("log"), target.resolve("node.log"));
        for (Path directory : directories()) {
            copy(Files.exists(directory) ? directory : moved.getOrDefault(directory, directory), unusedName(target, "data"));
        }
    }

    /** NAME, NAME-2, NAME-3 and so on. */
    private static Path unusedName(Path parent, String name) {
        Path path = parent.resolve(name);
        for (int number = 2; Files.exists(path); number++) {
            path = parent.resolve(name + "-" + number);
        }
        return path;
    }

    /** Preallocated files become sparse. A node that still runs may delete a file meanwhile, which cp reports and skips. */
    private static void copy(Path from, Path to) throws IOException, InterruptedException {
        if (Files.exists(from)) {
            new ProcessBuilder("cp", "-a", "--sparse=always", from.toString(), to.toString()).inheritIO().start().waitFor();
        }
    }

    void delete() throws IOException {
        Utils.delete(home.toFile());
        for (String directory : node.config.logDirs()) {
            if (isTemporary(Path.of(directory))) {
                Utils.delete(new File(directory));
            }
        }
    }
}
