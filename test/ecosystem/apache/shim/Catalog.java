package shim;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javassist.ClassPool;
import javassist.CtClass;
import javassist.CtMethod;
import javassist.Modifier;
import javassist.NotFoundException;
import javassist.bytecode.AnnotationsAttribute;
import javassist.bytecode.AttributeInfo;
import javassist.bytecode.BadBytecode;
import javassist.bytecode.CodeAttribute;
import javassist.bytecode.CodeIterator;
import javassist.bytecode.ConstPool;
import javassist.bytecode.Opcode;

/**
 * Usage: Catalog TEST_JAR...
 *
 * <p>Prints the test methods that start a cluster, one a line: jar, CLASS#METHOD, and these flags.
 * "shared": the methods of the class share a cluster. "alone": the test uses global state of the JVM.
 * "address": it contains a fixed host and port, or a URL. "flaky": Kafka marks it so.
 */
public final class Catalog {
    private static final Pattern ADDRESS = Pattern.compile("[a-z0-9]:[1-9]\\d{3,4}\\b|https?://|example\\.com");
    private static final Pattern GLOBAL_STATE = Pattern.compile("(?i)sasl|jaas|LogCaptureAppender|System\\.set(Property|In)");
    private static final Pattern EMBEDDED_CLUSTER = Pattern.compile(".*\\.(EmbeddedKafkaCluster|EmbeddedConnect\\w*|KafkaClusterTestKit)");

    private final String jar;
    private final CtClass type;
    /** The class and its superclasses. */
    private final List<CtClass> lineage = new ArrayList<>();

    private Catalog(String jar, CtClass type) throws NotFoundException {
        this.jar = jar;
        this.type = type;
        for (CtClass next = type; next != null && !next.getName().startsWith("java."); next = next.getSuperclass()) {
            lineage.add(next);
        }
    }

    static List<String> classNames(Path jar) throws IOException {
        try (JarFile file = new JarFile(jar.toFile())) {
            return file.stream().map(JarEntry::getName).filter(name -> name.endsWith(".class"))
                .map(name -> name.substring(0, name.length() - ".class".length()).replace('/', '.')).sorted().toList();
        }
    }

    private static Stream<javassist.bytecode.annotation.Annotation> annotations(AttributeInfo attribute) {
        return attribute == null ? Stream.empty() : Stream.of(((AnnotationsAttribute) attribute).getAnnotations());
    }

    private static AttributeInfo annotationsOf(CtMethod method) {
        return method.getMethodInfo2().getAttribute(AnnotationsAttribute.visibleTag);
    }

    private static boolean annotated(CtMethod method, String simpleNames) {
        return annotations(annotationsOf(method)).anyMatch(annotation -> annotation.getTypeName().matches(".*\\.(" + simpleNames + ")"));
    }

    private List<CtMethod> methods() {
        return lineage.stream().flatMap(owner -> Stream.of(owner.getDeclaredMethods())).toList();
    }

    /** What the code of a method mentions: string constants, and the names of what it calls or reads. */
    private record Mentions(Set<String> strings, Set<String> names, Set<String> visited) {
        Mentions() {
            this(new HashSet<>(), new HashSet<>(), new HashSet<>());
        }

        /** Includes the method's lambdas and the methods of its class that it calls. */
        void add(CtMethod start) throws BadBytecode {
            if (!visited.add(start.getDeclaringClass().getName() + "." + start.getName())) {
                return;
            }
            for (CtMethod method : start.getDeclaringClass().getDeclaredMethods()) {
                CodeAttribute code = method.getMethodInfo2().getCodeAttribute();
                if (code != null && (method.getName().equals(start.getName()) || method.getName().contains("$" + start.getName() + "$"))) {
                    for (CodeIterator at = code.iterator(); at.hasNext();) {
                        addInstruction(start.getDeclaringClass(), code.getConstPool(), at, at.next());
                    }
                }
            }
        }

        private void addInstruction(CtClass owner, ConstPool constants, CodeIterator code, int at) throws BadBytecode {
            int opcode = code.byteAt(at);
            if (opcode == Opcode.LDC || opcode == Opcode.LDC_W) {
                int index = opcode == Opcode.LDC ? code.byteAt(at + 1) : code.u16bitAt(at + 1);
                if (constants.getTag(index) == ConstPool.CONST_String) {
                    strings.add(constants.getStringInfo(index));
                }
            } else if (opcode == Opcode.GETSTATIC) {
                names.add(constants.getFieldrefName(code.u16bitAt(at + 1)));
            } else if (opcode >= Opcode.INVOKEVIRTUAL && opcode <= Opcode.INVOKESTATIC
                && constants.getTag(code.u16bitAt(at + 1)) == ConstPool.CONST_Methodref) {
                String calledClass = constants.getMethodrefClassName(code.u16bitAt(at + 1));
                String calledName = constants.getMethodrefName(code.u16bitAt(at + 1));
                if (!calledClass.equals(owner.getName())) {
                    names.add(calledClass + "." + calledName);
                    return;
                }
                for (CtMethod called : owner.getDeclaredMethods()) {
                    if (called.getName().equals(calledName)) {
                        add(called);
                    }
                }
            }
        }
    }

    private boolean classUsesGlobalState() {
        return lineage.stream().anyMatch(owner -> Stream.concat(Stream.of(owner.getClassFile2().getInterfaces()),
                annotations(owner.getClassFile2().getAttribute(AnnotationsAttribute.visibleTag)).map(Object::toString))
            .anyMatch(GLOBAL_STATE.asPredicate())) || GLOBAL_STATE.matcher(type.getSimpleName()).find();
    }

    private Set<String> flags(CtMethod test, boolean shared) throws BadBytecode {
        Mentions mentions = new Mentions();
        mentions.add(test);
        Set<String> flags = new TreeSet<>(shared ? Set.of("shared") : Set.of());
        if (mentions.strings.stream().anyMatch(ADDRESS.asPredicate())) {
            flags.add("address");
        }
        if (classUsesGlobalState() || Stream.concat(mentions.names.stream(), annotations(annotationsOf(test)).map(Object::toString))
            .anyMatch(GLOBAL_STATE.asPredicate())) {
            flags.add("alone");
        }
        if (annotated(test, "Flaky")) {
            flags.add("flaky");
        }
        return flags;
    }

    private void print(Set<String> printed) throws BadBytecode {
        boolean harness = lineage.stream().anyMatch(owner -> owner.getSimpleName().equals("QuorumTestHarness"));
        boolean embedded = lineage.stream().anyMatch(owner -> owner.getRefClasses().stream().anyMatch(EMBEDDED_CLUSTER.asMatchPredicate()));
        boolean shared = embedded && methods().stream().anyMatch(method -> annotated(method, "BeforeAll|AfterAll"));
        Set<String> overridden = new HashSet<>();
        for (CtMethod method : methods()) {
            boolean ownCluster = annotated(method, "ClusterTests?|ClusterTemplate");
            boolean startsCluster = ownCluster || (harness || embedded) && annotated(method, "Test|ParameterizedTest");
            String test = type.getName() + "#" + method.getName();
            if (overridden.add(method.getName() + method.getSignature()) && startsCluster && printed.add(test)) {
                System.out.println(jar + "\t" + test + "\t" + String.join(",", flags(method, shared && !ownCluster)));
            }
        }
    }

    public static void main(String[] arguments) throws IOException, BadBytecode, NotFoundException {
        Set<String> printed = new HashSet<>();
        for (String jar : arguments) {
            for (String className : classNames(Path.of(jar))) {
                CtClass type = ClassPool.getDefault().get(className);
                boolean mayBeTest = className.contains("Test") && !className.matches(".*\\$(\\d+|\\$anon.*|)");
                if (mayBeTest && !Modifier.isAbstract(type.getModifiers())) {
                    new Catalog(Path.of(jar).getFileName().toString(), type).print(printed);
                }
            }
        }
    }
}
