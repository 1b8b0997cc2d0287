package org.apache.kafka.common.test;

import java.net.InetSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.server.ServerSocketFactory;
import shim.Ports;

/** Replaces Kafka's class of this name. It reserves port numbers, not sockets, so that another process can bind them. */
public class PreboundSocketFactoryManager implements AutoCloseable {
    private final Map<String, Integer> ports = new ConcurrentHashMap<>();

    private final class Factory implements ServerSocketFactory, Ports.Reserved {
        private final int nodeId;

        Factory(int nodeId) {
            this.nodeId = nodeId;
        }

        @Override
        public ServerSocketChannel openServerSocket(String listener, InetSocketAddress address, int backlog, int receiveBufferSize) {
            throw new UnsupportedOperationException("no server may listen inside the JVM");
        }

        @Override
        public int port(String listener) {
            return ports.getOrDefault(key(nodeId, listener), 0);
        }
    }

    private static String key(int nodeId, String listener) {
        return nodeId + "/" + listener.toUpperCase(Locale.ROOT);
    }

    public ServerSocketFactory getOrCreateSocketFactory(int nodeId) {
        return new Factory(nodeId);
    }

    public int getOrCreatePortForListener(int nodeId, String listener) {
        return ports.computeIfAbsent(key(nodeId, listener), unused -> Ports.next());
    }

    public void swapPortsForListener(int firstNode, int secondNode, String listener, int firstPort, int secondPort) {
        ports.put(key(firstNode, listener), secondPort);
        ports.put(key(secondNode, listener), firstPort);
    }

    @Override
    public void close() {
        ports.clear();
    }
}
