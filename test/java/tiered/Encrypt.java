import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.github.luben.zstd.Zstd;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.Key;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.SecureRandom;
import java.security.spec.MGF1ParameterSpec;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import javax.crypto.Cipher;
import javax.crypto.KeyGenerator;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.OAEPParameterSpec;
import javax.crypto.spec.PSource;

/**
 * Writes test/golden/tiered/encrypted: a new key pair, and the segments at offset 80 of the golden bucket, encrypted in Aiven's layout
 * by the JDK's cryptography. From the repository's root: java -cp 'build/kafka-libs/*' test/java/tiered/Encrypt.java
 */
public final class Encrypt {
    private static final Path GOLDEN = Path.of("test/golden/tiered");
    private static final String STEM = "00000000000000000080-";
    private static final SecureRandom RANDOM = new SecureRandom();

    private final Key key;
    private final byte[] aad = new byte[32];

    private Encrypt() throws Exception {
        KeyGenerator generator = KeyGenerator.getInstance("AES");
        generator.init(256);
        key = generator.generateKey();
        RANDOM.nextBytes(aad);
    }

    /** Appends one encrypted chunk and returns its size. */
    private int append(ByteArrayOutputStream out, byte[] bytes, int from, int size) throws Exception {
        byte[] nonce = new byte[12];
        RANDOM.nextBytes(nonce);
        Cipher cipher = Cipher.getInstance("AES/GCM/NoPadding");
        cipher.init(Cipher.ENCRYPT_MODE, key, new GCMParameterSpec(128, nonce));
        cipher.updateAAD(aad);
        out.write(nonce);
        out.write(cipher.doFinal(bytes, from, size));
        return size + 28;
    }

    private byte[] encryptLog(byte[] log, ObjectNode index) throws Exception {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        if (index.has("transformedChunkSize")) {
            int chunk = index.get("originalChunkSize").asInt();
            for (int at = 0; at < log.length; at += chunk) {
                index.put("finalTransformedChunkSize", append(out, log, at, Math.min(chunk, log.length - at)));
            }
            index.put("transformedChunkSize", chunk + 28);
            return out.toByteArray();
        }
        byte[] frame = index.get("transformedChunks").binaryValue();
        ByteBuffer sizes = ByteBuffer.wrap(Zstd.decompress(frame, (int) Zstd.getFrameContentSize(frame)));
        int count = sizes.getInt();
        int base = sizes.getInt();
        int width = sizes.get();
        int at = 0;
        for (int i = 1; i < count; i++) {
            int difference = 0;
            for (int left = width; left > 0; left--) {
                difference = difference << 8 | sizes.get() & 255;
            }
            append(out, log, at, base + difference);
            at += base + difference;
        }
        sizes.putInt(append(out, log, at, log.length - at)).putInt(4, base + 28);
        index.put("transformedChunks", Zstd.compress(sizes.array()));
        return out.toByteArray();
    }

    private byte[] encryptIndexes(byte[] indexes, JsonNode extents) throws Exception {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        for (JsonNode extent : extents) {
            if (extent instanceof ObjectNode object) {
                int position = out.size();
                object.put("size", append(out, indexes, object.get("position").asInt(), object.get("size").asInt())).put("position", position);
            }
        }
        return out.toByteArray();
    }

    private void encryptSegment(String stem, KeyPair pair) throws Exception {
        ObjectMapper mapper = new ObjectMapper();
        Path from = GOLDEN.resolve("bucket");
        Path to = GOLDEN.resolve("encrypted/bucket");
        ObjectNode manifest = (ObjectNode) mapper.readTree(from.resolve(stem + ".rsm-manifest").toFile());
        Files.createDirectories(to.resolve(stem).getParent());
        Files.write(to.resolve(stem + ".log"), encryptLog(Files.readAllBytes(from.resolve(stem + ".log")), (ObjectNode) manifest.get("chunkIndex")));
        Files.write(to.resolve(stem + ".indexes"), encryptIndexes(Files.readAllBytes(from.resolve(stem + ".indexes")), manifest.get("segmentIndexes")));
        Cipher rsa = Cipher.getInstance("RSA/ECB/OAEPPadding");
        rsa.init(Cipher.ENCRYPT_MODE, pair.getPublic(), new OAEPParameterSpec("SHA3-512", "MGF1", MGF1ParameterSpec.SHA3_512, PSource.PSpecified.DEFAULT));
        manifest.putObject("encryption").put("dataKey", "test:" + Base64.getEncoder().encodeToString(rsa.doFinal(key.getEncoded()))).put("aad", aad);
        mapper.writeValue(to.resolve(stem + ".rsm-manifest").toFile(), manifest);
    }

    private static void writePem(String kind, Key key) throws Exception {
        String text = Base64.getMimeEncoder(64, new byte[] {'\n'}).encodeToString(key.getEncoded());
        String label = kind.toUpperCase(java.util.Locale.ROOT) + " KEY-----";
        Files.write(GOLDEN.resolve("encrypted/" + kind + ".pem"), Arrays.asList("-----BEGIN " + label, text, "-----END " + label));
    }

    public static void main(String[] arguments) throws Exception {
        KeyPairGenerator generator = KeyPairGenerator.getInstance("RSA");
        generator.initialize(2048);
        KeyPair pair = generator.generateKeyPair();
        for (String stem : List.of("tiered/plain-N_9ZTSiYTMmD3zm7tChF7g/0/" + STEM + "JAuAC_BtRIma7TVpsg57GA",
                                   "tiered/compressed-UIt5ybeGRryH4YReHixonA/0/" + STEM + "VpvWZwUbSCuBihE4eXZaMQ")) {
            new Encrypt().encryptSegment(stem, pair);
        }
        writePem("public", pair.getPublic());
        writePem("private", pair.getPrivate());
    }
}
