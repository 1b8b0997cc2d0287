import com.google.protobuf.ByteString;
import com.google.protobuf.DescriptorProtos.FileDescriptorProto;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.EnumValueDescriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Descriptors.FileDescriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.Message;
import com.google.protobuf.TextFormat;
import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.stream.Stream;
import org.apache.avro.Conversion;
import org.apache.avro.Conversions;
import org.apache.avro.Schema;
import org.apache.avro.data.TimeConversions;
import org.apache.avro.generic.GenericContainer;
import org.apache.avro.generic.GenericData;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.generic.GenericFixed;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.io.BinaryEncoder;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.EncoderFactory;
import org.apache.avro.util.Utf8;

/**
 * Writes random data with one schema and reads it with another. Usage: Readers SEED.
 *
 * <p>A line of input has a mode, a number of samples, the writer's schema and the reader's, between tabs. The line of output is empty if all
 * values were read as they were written. A Protobuf schema is a FileDescriptorProto as text. The mode PROTOBUF writes every value of the writer's
 * types. PROTOBUF_FITTING leaves out what a narrower field of the reader cannot hold. AVRO and AVRO_FAST select one of Avro's two readers.
 */
public class Readers {
    static final int DEPTH = 6;
    static final GenericData PLAIN = new GenericData();
    static final GenericData LOGICAL = new GenericData();
    static Random random;
    static int samples;
    static boolean fitting;

    public static void main(String[] arguments) throws Exception {
        for (Conversion<?> conversion : List.of(new Conversions.DecimalConversion(), new TimeConversions.DateConversion(),
                new TimeConversions.TimeMillisConversion(), new TimeConversions.TimeMicrosConversion(),
                new TimeConversions.TimestampMillisConversion(), new TimeConversions.TimestampMicrosConversion(),
                new TimeConversions.LocalTimestampMillisConversion())) {
            LOGICAL.addLogicalTypeConversion(conversion);
        }
        random = new Random(Long.parseLong(arguments[0]));
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] parts = line.split("\t");
            String problem = "";
            samples = Integer.parseInt(parts[1]);
            fitting = parts[0].equals("PROTOBUF_FITTING");
            try {
                if (parts[0].startsWith("AVRO")) {
                    PLAIN.setFastReaderEnabled(parts[0].equals("AVRO_FAST"));
                    readAvro(new Schema.Parser().parse(parts[2]), new Schema.Parser().parse(parts[3]));
                } else {
                    readProtobuf(descriptor(parts[2]), descriptor(parts[3]));
                }
            } catch (Exception | StackOverflowError failure) {
                problem = failure.toString().replace('\n', ' ');
            }
            System.out.println(problem);
        }
    }

    static void requireEqual(Object written, Object read) {
        if (!Objects.equals(written, read)) {
            throw new IllegalStateException("wrote " + written + ", but read " + read);
        }
    }

    // Avro

    static void readAvro(Schema writer, Schema reader) throws Exception {
        GenericDatumReader<Object> datumReader = new GenericDatumReader<>(writer, reader, PLAIN);
        for (int i = 0; i < samples; i++) {
            Object written = datum(writer, 0);
            ByteArrayOutputStream bytes = new ByteArrayOutputStream();
            BinaryEncoder encoder = EncoderFactory.get().directBinaryEncoder(bytes, null);
            new GenericDatumWriter<>(writer, PLAIN).write(written, encoder);
            compare(writer, written, reader, datumReader.read(null, DecoderFactory.get().binaryDecoder(bytes.toByteArray(), null)));
        }
    }

    static byte[] bytes(int count) {
        byte[] bytes = new byte[count];
        random.nextBytes(bytes);
        return bytes;
    }

    /** Of any size and sign. */
    static long number() {
        return random.nextLong() >> random.nextInt(64);
    }

    static String text() {
        return "\u00e4" + number();
    }

    /** A type recurs only through an array or a union with null. */
    static Object datum(Schema schema, int depth) {
        boolean time = schema.getLogicalType() != null;
        switch (schema.getType()) {
            case NULL: return null;
            case BOOLEAN: return random.nextBoolean();
            case INT: return time ? random.nextInt(86_400_000) : (int) number();
            case LONG: return time ? random.nextLong(86_400_000_000L) : number();
            case FLOAT: return Float.intBitsToFloat(random.nextInt());
            case DOUBLE: return Double.longBitsToDouble(random.nextLong());
            case STRING: return new Utf8(text());
            case BYTES: return ByteBuffer.wrap(bytes(3));
            case FIXED: return new GenericData.Fixed(schema, bytes(schema.getFixedSize()));
            case ENUM: return new GenericData.EnumSymbol(schema, schema.getEnumSymbols().get(random.nextInt(schema.getEnumSymbols().size())));
            case UNION: return depth > DEPTH && schema.isNullable() ? null : datum(schema.getTypes().get(random.nextInt(schema.getTypes().size())), depth);
            case MAP: return Collections.singletonMap(new Utf8("k"), datum(schema.getValueType(), depth));
            case ARRAY: return depth > DEPTH ? List.of() : Collections.singletonList(datum(schema.getElementType(), depth));
            default:
                if (depth > 10 * DEPTH) {
                    throw new IllegalArgumentException("the schema has no finite data");
                }
                GenericRecord record = new GenericData.Record(schema);
                schema.getFields().forEach(field -> record.put(field.pos(), datum(field.schema(), depth + 1)));
                return record;
        }
    }

    static Schema branch(Schema schema, Object datum) {
        return schema.isUnion() ? schema.getTypes().get(PLAIN.resolveUnion(schema, datum)) : schema;
    }

    /** The datum as the specification promotes it to the reader's type. A float or a double rounds a large integer. */
    static Object promoted(Object datum, Schema reader) {
        if (datum instanceof Number number) {
            return switch (reader.getType()) {
                case FLOAT -> (Object) number.floatValue();
                case DOUBLE -> (Object) number.doubleValue();
                default -> (Object) number.longValue();
            };
        } else if (datum instanceof GenericFixed fixed) {
            return ByteBuffer.wrap(fixed.bytes());
        }
        return datum instanceof Utf8 text ? ByteBuffer.wrap(text.getBytes(), 0, text.getByteLength()) : datum;
    }

    static Object logical(Schema schema, Object datum) {
        Object value = Conversions.convertToLogicalType(datum, schema, schema.getLogicalType(), LOGICAL.getConversionFor(schema.getLogicalType()));
        if (value instanceof BigDecimal decimal) {
            return decimal.stripTrailingZeros();
        }
        return value instanceof LocalDateTime time ? time.toInstant(ZoneOffset.UTC) : value;
    }

    static void compare(Schema writerType, Object written, Schema readerType, Object read) {
        Schema writer = branch(writerType, written);
        Schema reader = branch(readerType, read);
        if (!writer.getName().equals(reader.getName()) && written instanceof GenericContainer && !(written instanceof List)) {
            requireEqual(writer.getFullName(), reader.getAliases().contains(writer.getFullName()) ? writer.getFullName() : reader.getFullName());
        }
        if (writer.getLogicalType() != null && reader.getLogicalType() != null) {
            requireEqual(logical(writer, written), logical(reader, read));
        } else if (written instanceof GenericRecord record) {
            compareRecords(record, (GenericRecord) read);
        } else if (written instanceof List<?> items) {
            requireEqual(items.size(), ((List<?>) read).size());
            items.forEach(item -> compare(writer.getElementType(), item, reader.getElementType(), ((List<?>) read).get(0)));
        } else if (written instanceof Map<?, ?> map) {
            compare(writer.getValueType(), map.values().iterator().next(), reader.getValueType(), ((Map<?, ?>) read).values().iterator().next());
        } else if (writer.getType() == Schema.Type.ENUM) {
            requireEqual(reader.hasEnumSymbol(written.toString()) ? written.toString() : reader.getEnumDefault(), read.toString());
        } else {
            requireEqual(promoted(written, reader), promoted(read, reader));
        }
    }

    /** The written fields that have the name or an alias of `target`. */
    static List<Schema.Field> sources(GenericRecord written, Schema.Field target) {
        return Stream.concat(Stream.of(target.name()), target.aliases().stream()).map(written.getSchema()::getField).filter(Objects::nonNull).toList();
    }

    static boolean holds(GenericRecord written, Schema.Field source, GenericRecord read, Schema.Field target) {
        try {
            compare(source.schema(), written.get(source.pos()), target.schema(), read.get(target.pos()));
            return true;
        } catch (RuntimeException difference) {
            return false;
        }
    }

    /** A field must have the value of one of its sources. It may have its default only if other fields have the values of all its sources. */
    static void compareRecords(GenericRecord written, GenericRecord read) {
        List<Schema.Field> targets = read.getSchema().getFields();
        for (Schema.Field target : targets) {
            List<Schema.Field> sources = sources(written, target);
            boolean filled = sources.stream().anyMatch(source -> holds(written, source, read, target));
            boolean spare = !filled && target.hasDefaultValue() && PLAIN.toString(PLAIN.getDefaultValue(target)).equals(PLAIN.toString(read.get(target.pos())))
                && sources.stream().allMatch(source -> targets.stream().anyMatch(
                    other -> sources(written, other).contains(source) && holds(written, source, read, other)));
            if (!filled && !spare) {
                throw new IllegalStateException("wrote " + written + ", but read " + read);
            }
        }
    }

    // Protobuf

    static Descriptor descriptor(String text) throws Exception {
        return FileDescriptor.buildFrom(TextFormat.parse(text, FileDescriptorProto.class), new FileDescriptor[0]).getMessageTypes().get(0);
    }

    static void readProtobuf(Descriptor writer, Descriptor reader) throws Exception {
        for (int i = 0; i < samples; i++) {
            Message written = message(writer, reader);
            compareMessages(written, DynamicMessage.parseFrom(reader, written.toByteArray()));
        }
    }

    static FieldDescriptor counterpart(FieldDescriptor field, Descriptor reader) {
        return reader == null ? null : reader.findFieldByNumber(field.getNumber());
    }

    static Message message(Descriptor writer, Descriptor reader) {
        DynamicMessage.Builder builder = DynamicMessage.newBuilder(writer);
        for (FieldDescriptor field : writer.getFields()) {
            FieldDescriptor target = counterpart(field, reader);
            if (field.isRepeated()) {
                // A singular field holds one value, and no packed list.
                boolean narrowed = fitting && target != null && !target.isRepeated();
                for (int i = narrowed ? (field.isPacked() ? 0 : 1) : 2; i > 0; i--) {
                    builder.addRepeatedField(field, value(field, target));
                }
            } else if (field.isRequired() || writer.getOptions().getMapEntry() || random.nextInt(3) > 0) {
                builder.setField(field, value(field, target));
            }
        }
        return builder.build();
    }

    static Object value(FieldDescriptor field, FieldDescriptor target) {
        Object value;
        do {
            value = switch (field.getJavaType()) {
                case BOOLEAN -> (Object) random.nextBoolean();
                case INT -> (Object) (int) number();
                case LONG -> (Object) number();
                case FLOAT -> (Object) Float.intBitsToFloat(random.nextInt());
                case DOUBLE -> (Object) Double.longBitsToDouble(random.nextLong());
                case STRING -> text();
                case BYTE_STRING -> ByteString.copyFrom(bytes(2));
                case ENUM -> field.getEnumType().getValues().get(random.nextInt(field.getEnumType().getValues().size()));
                default -> message(field.getMessageType(), target != null && target.getJavaType() == field.getJavaType() ? target.getMessageType() : null);
            };
        } while (fitting && target != null && !canHold(target, comparable(field, value)));
        return value;
    }

    static boolean isUnsigned(FieldDescriptor field) {
        return field.getType().name().startsWith("UINT") || field.getType().name().startsWith("FIXED");
    }

    static boolean canHold(FieldDescriptor target, Object value) {
        if (value instanceof ByteString bytes) {
            return target.getType() != FieldDescriptor.Type.STRING || bytes.isValidUtf8();
        }
        if (!(value instanceof BigInteger number)) {
            return true;
        }
        return switch (target.getJavaType()) {
            case BOOLEAN -> number.signum() >= 0 && number.bitLength() <= 1;
            case ENUM -> number.bitLength() < 32 && (!target.getEnumType().isClosed() || target.getEnumType().findValueByNumber(number.intValue()) != null);
            case INT, LONG -> (number.signum() >= 0 || !isUnsigned(target))
                && number.bitLength() <= (target.getJavaType() == FieldDescriptor.JavaType.INT ? 31 : 63) + (isUnsigned(target) ? 1 : 0);
            default -> true;
        };
    }

    /** Integers, booleans and enums are their numbers, and a string is its bytes. */
    static Object comparable(FieldDescriptor field, Object value) {
        if (value instanceof EnumValueDescriptor constant) {
            return BigInteger.valueOf(constant.getNumber());
        } else if (value instanceof Boolean flag) {
            return flag ? BigInteger.ONE : BigInteger.ZERO;
        } else if (value instanceof Integer number) {
            return BigInteger.valueOf(isUnsigned(field) ? Integer.toUnsignedLong(number) : number);
        } else if (value instanceof Long number) {
            return new BigInteger(isUnsigned(field) ? Long.toUnsignedString(number) : number.toString());
        }
        return value instanceof String text ? ByteString.copyFromUtf8(text) : value;
    }

    static List<?> listOf(Object value) {
        return value instanceof List<?> list ? list : List.of(value);
    }

    static void compareMessages(Message written, Message read) {
        written.getAllFields().forEach((field, value) -> {
            FieldDescriptor target = counterpart(field, read.getDescriptorForType());
            List<?> values = target == null ? List.of() : listOf(read.getField(target));
            requireEqual(target == null ? 0 : listOf(value).size(), values.size());
            for (int i = 0; i < values.size(); i++) {
                if (listOf(value).get(i) instanceof Message inner) {
                    compareMessages(inner, (Message) values.get(i));
                } else {
                    requireEqual(comparable(field, listOf(value).get(i)), comparable(target, values.get(i)));
                }
            }
        });
    }
}
