import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.FutureTask;

import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Apache Kafka's tools one after the other in one JVM: a line "class TAB argument TAB ..." in, its exit code and output (base64) out.
 * After "& TAB", the class runs in the background, and the exit code is 0.
 * After "< TAB input (base64) TAB", it reads that input, and its standard error is left out of the output unless it fails.
 * "<<" is like "<", but always leaves standard error out, and then runs the tool's shutdown hooks, which close its clients.
 */
public class Tools {
    /** What ends a tool that wants to exit. Some catch it and exit once more: the first code is the tool's. */
    static class Ended extends Error {
    }

    static Integer code;

    static int run(String[] words) throws Exception {
        code = null;
        if (words[0].equals("&")) {
            new Thread(new FutureTask<>(() -> run(Arrays.copyOfRange(words, 1, words.length)))).start();
            return 0;
        }
        try {
            Class.forName(words[0]).getMethod("main", String[].class).invoke(null, (Object) Arrays.copyOfRange(words, 1, words.length));
        } catch (java.lang.reflect.InvocationTargetException wrapped) {
            if (code == null) {
                wrapped.getCause().printStackTrace();
                return 1;
            }
        }
        return code == null ? 0 : code;
    }

    public static void main(String[] unused) throws Exception {
        Exit.Procedure end = (status, message) -> {
            if (code == null)
                code = status;
            throw new Ended();
        };
        Exit.setExitProcedure(end);
        Exit.setHaltProcedure(end);
        PrintStream out = System.out, err = System.err;
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            ByteArrayOutputStream said = new ByteArrayOutputStream(), errors = new ByteArrayOutputStream();
            System.setOut(new PrintStream(said, true));
            System.setErr(System.out);
            String[] words = line.split("\t", -1);
            boolean withErrors = !words[0].equals("<<");
            if (words[0].equals("<") || !withErrors) {
                System.setIn(new ByteArrayInputStream(Base64.getDecoder().decode(words[1])));
                System.setErr(new PrintStream(errors, true));
                words = Arrays.copyOfRange(words, 2, words.length);
            }
            List<Runnable> hooks = new ArrayList<>();
            if (!withErrors)
                Exit.setShutdownHookAdder((name, hook) -> hooks.add(hook));
            int code = run(words);
            Exit.resetShutdownHookAdder();
            hooks.forEach(Runnable::run);
            System.out.flush();
            if (code != 0 && withErrors)
                errors.writeTo(said);
            System.setOut(out);
            System.setErr(err);
            out.println(code + " " + Base64.getEncoder().encodeToString(said.toByteArray()));
            out.flush();
        }
        System.exit(0);
    }
}
