package dohle;

import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import java.io.IOException;
import java.io.Reader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;

/**
 * A private Kafka server or cluster. It ends with {@link #close} or with the JVM. Thread-safe.
 *
 * <p>docs/faults.md in Dohle's manual describes the commands and their keys. Failures are {@link DohleException}s.
 * The environment variable DOHLE names a program to run instead of the bundled one.
 */
public class Dohle implements AutoCloseable {
    private final Options options;
    private Server server;

    Dohle(Options options) {
        this.options = options;
    }

    /** Starts a server that the caller must close. In JUnit, use {@link DohleExtension}. */
    public static Dohle start(Options options) {
        Dohle dohle = new Dohle(options);
        dohle.server();
        return dohle;
    }

    /** HOST:PORT of each node, separated by commas. */
    public String bootstrap() {
        return ready().get("bootstrap").getAsString();
    }

    /** The URL of the first node's schema registry. Throws if the server has none. */
    public String registryUrl() {
        if (!ready().has("registry")) throw new DohleException("this server has no schema registry; use Options.registry()");
        return ready().get("registry").getAsString();
    }

    /** The server's ready line. With {@link Options#secure}, its key "security" has the credentials. */
    public JsonObject ready() {
        return server().ready;
    }

    /** A new map of what a Kafka client needs to connect: the address, and the credentials of a secure server. */
    public Map<String, Object> clientConfig() {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", bootstrap()));
        if (!ready().has("security")) return config;
        Properties properties = new Properties();
        try (Reader in = Files.newBufferedReader(Path.of(ready().getAsJsonObject("security").get("client_config").getAsString()))) {
            properties.load(in);
        } catch (IOException e) {
            throw new DohleException("could not read the client settings", e);
        }
        properties.forEach((name, value) -> config.put(name.toString(), value));
        return config;
    }

    /** What the server has logged so far. */
    public String log() {
        return server().log();
    }

    /** Sends any command and returns its reply. A word is a string, a number, or a map of keys and values. */
    public JsonObject command(String name, Object... words) {
        StringBuilder line = new StringBuilder(name);
        for (Object word : words) {
            if (word instanceof Map<?, ?> keys) {
                keys.forEach((key, value) -> line.append(' ').append(key).append('=').append(quote(value)));
            } else {
                line.append(' ').append(quote(word));
            }
        }
        if (line.indexOf("\n") >= 0) throw new DohleException("a command's name and keys cannot contain a line break");
        JsonObject reply = server().send(line.toString());
        if (!reply.get("ok").getAsBoolean()) throw new DohleException(name + ": " + reply.get("error").getAsString());
        return reply;
    }

    /** Adds a rule, such as {@code fault("Produce", Map.of("error", "NOT_LEADER_OR_FOLLOWER", "times", 2))}. */
    public Rule fault(String api, Map<String, ?> rule) {
        return new Rule(this, command("add", Map.of("api", api), rule).get("id").getAsInt());
    }

    /** The matching requests that the server still keeps, decoded, oldest first; a Produce has "records". A null api matches all. */
    public List<JsonObject> requests(String api, Map<String, ?> matchers) {
        Map<String, Object> keys = new HashMap<>(Map.of("limit", 16384));
        if (api != null) keys.put("api", api);
        keys.putAll(matchers);
        List<JsonObject> requests = new ArrayList<>();
        command("requests", keys).getAsJsonArray("requests").forEach(request -> requests.add(request.getAsJsonObject()));
        return requests;
    }

    /** Removes all rules, forgets the received requests, and restores killed, stopped, paused, fenced and full nodes. */
    public void reset() {
        command("reset");
    }

    /** Removes members as if their sessions had timed out, and returns their number. {@code which} may have "member" or "client". */
    public int expireMember(String group, Map<String, ?> which) {
        return command("expire-member", Map.of("group", group), which).get("members").getAsInt();
    }

    public void rebalance(String group) {
        command("rebalance", Map.of("group", group));
    }

    /** Returns the new coordinator. {@code which} has "group" or "transactional_id", and may have "node". */
    public int moveCoordinator(Map<String, ?> which) {
        return command("move-coordinator", which).get("node").getAsInt();
    }

    public void expireTransaction(String transactionalId) {
        command("expire-transaction", Map.of("transactional_id", transactionalId));
    }

    /** The partition's leader, or -1. */
    public int leader(String topic, int partition) {
        return command("leader", topic, partition).get("node").getAsInt();
    }

    public void moveLeader(String topic, int partition, int node) {
        command("leader", topic, partition, node);
    }

    public void kill(int... nodes) {
        onNodes("kill", nodes);
    }

    public void stop(int... nodes) {
        onNodes("stop", nodes);
    }

    public void start(int... nodes) {
        onNodes("start", nodes);
    }

    public void restart(int... nodes) {
        onNodes("restart", nodes);
    }

    public void pause(int... nodes) {
        onNodes("pause", nodes);
    }

    public void resume(int... nodes) {
        onNodes("resume", nodes);
    }

    public void fence(int... nodes) {
        onNodes("fence", nodes);
    }

    public void unfence(int... nodes) {
        onNodes("unfence", nodes);
    }

    public void fillDisk(int... nodes) {
        onNodes("fill-disk", nodes);
    }

    public void freeDisk(int... nodes) {
        onNodes("free-disk", nodes);
    }

    /** Ends the server and removes its data. Throws if it had failed. */
    @Override
    public synchronized void close() {
        if (server != null) server.close();
    }

    /** Starts the server at the first call. */
    synchronized Server server() {
        try {
            if (server == null) server = launch(List.of());
            return server;
        } catch (IOException e) {
            throw new DohleException("could not run dohle", e);
        }
    }

    synchronized boolean isStarted() {
        return server != null;
    }

    /** The arguments follow those of the options. */
    Server launch(List<String> arguments) throws IOException {
        return new Server(options, arguments);
    }

    /** Closes the server, and lets the next use start another. */
    synchronized void discard() {
        try {
            close();
        } finally {
            server = null;
        }
    }

    private void onNodes(String name, int[] nodes) {
        command(name, Arrays.stream(nodes).boxed().toArray());
    }

    private static String quote(Object value) {
        return value instanceof Number || value instanceof Boolean ? value.toString() : new JsonPrimitive(value.toString()).toString();
    }
}
