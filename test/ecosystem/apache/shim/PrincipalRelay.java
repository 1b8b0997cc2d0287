package shim;

import java.io.IOException;
import java.io.PushbackInputStream;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.Base64;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.requests.SaslAuthenticateRequest;
import org.apache.kafka.common.requests.SaslHandshakeRequest;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.PlaintextAuthenticationContext;

/**
 * Emulates a Java principal builder, which the authorization tests use to name their clients. The
 * relay accepts plaintext connections on a listener's port, and logs each in to Dohle with an
 * unsecured OAUTHBEARER token for the principal that the builder returns.
 */
final class PrincipalRelay {
    /** Dohle's port by the relay's, for all open relays. */
    private static final Map<Integer, Integer> TARGETS = new ConcurrentHashMap<>();

    private final Map<String, Integer> targetByListener = new ConcurrentHashMap<>();
    private final Map<Integer, ServerSocket> servers = new ConcurrentHashMap<>();

    static boolean covers(int port) {
        return TARGETS.containsKey(port);
    }

    /** Dohle's port behind this one, or the port itself if it has no relay. */
    static int target(int port) {
        return TARGETS.getOrDefault(port, port);
    }

    static String principal(KafkaPrincipalBuilder builder, String listener) {
        return builder.build(new PlaintextAuthenticationContext(InetAddress.getLoopbackAddress(), listener)).getName();
    }

    /** Listens on the port until close(). Returns the port on which Dohle is to listen. */
    int open(KafkaPrincipalBuilder builder, String listener, int port) throws IOException {
        int target = targetByListener.computeIfAbsent(listener, unused -> Ports.next());
        ServerSocket server = new ServerSocket();
        servers.put(port, server);
        server.setReuseAddress(true);
        server.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), port));
        TARGETS.put(port, target);
        Node.inBackground(() -> {
            while (true) {
                Socket client = server.accept();
                Node.inBackground(() -> relay(client, target, builder, listener));
            }
        });
        return target;
    }

    void close() {
        for (int port : servers.keySet()) {
            ServerSocket server = servers.remove(port);
            TARGETS.remove(port);
            try {
                if (server != null) {
                    server.close();
                }
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
    }

    private static long relay(Socket client, int target, KafkaPrincipalBuilder builder, String listener) throws IOException {
        try (client; Socket node = new Socket(InetAddress.getLoopbackAddress(), target)) {
            client.setTcpNoDelay(true);
            node.setTcpNoDelay(true);
            // Some tests change the principal between connecting and their first request.
            PushbackInputStream requests = new PushbackInputStream(client.getInputStream());
            int first = requests.read();
            if (first < 0) {
                return 0;
            }
            requests.unread(first);
            logIn(node, principal(builder, listener));
            Node.inBackground(() -> {
                try (client; node) {
                    return node.getInputStream().transferTo(client.getOutputStream());
                }
            });
            return requests.transferTo(node.getOutputStream());
        }
    }

    private static void logIn(Socket node, String principal) throws IOException {
        long now = Instant.now().getEpochSecond();
        String claims = "{\"sub\":\"" + principal + "\",\"iat\":" + (now - 5) + ",\"exp\":" + (now + 3600) + "}";
        String message = "n,,\1auth=Bearer " + base64("{\"alg\":\"none\"}") + "." + base64(claims) + ".\1\1";
        Node.exchange(node, new SaslHandshakeRequest(new SaslHandshakeRequestData().setMechanism("OAUTHBEARER"), (short) 1));
        Node.exchange(node, new SaslAuthenticateRequest(
            new SaslAuthenticateRequestData().setAuthBytes(message.getBytes(StandardCharsets.UTF_8)), (short) 1));
    }

    private static String base64(String text) {
        return Base64.getUrlEncoder().withoutPadding().encodeToString(text.getBytes(StandardCharsets.UTF_8));
    }
}
