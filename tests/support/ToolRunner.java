// Runs many of Kafka's tools in one JVM. Each line of the input has the tool's standard input, its
// class or source file and its arguments, separated by blanks and encoded in Base64. Each line of
// the output has the tool's exit status. The tools' standard output goes to the file that is this
// program's argument. If a tool leaves a client open, the JVM exits with the tool's status instead,
// unless the property allowOpenClients is true.

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Base64;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import javax.tools.ToolProvider;
import org.apache.kafka.common.utils.internals.Exit;
import org.apache.kafka.tools.consumer.ConsoleConsumer;

public class ToolRunner {
    private static final ThreadLocal<Boolean> hasExited = ThreadLocal.withInitial(() -> false);

    public static void main(String[] outputFile) throws Exception {
        var requests = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        var results = System.out;
        // The same streams for all tools, because Scala keeps the first that it sees.
        System.setOut(silentAfterExit(new FileOutputStream(outputFile[0])));
        System.setErr(silentAfterExit(new FileOutputStream(FileDescriptor.err)));
        for (String line; (line = requests.readLine()) != null;) {
            var fields = Arrays.stream(line.split(" ", -1))
                .map(Base64.getDecoder()::decode).toList();
            var arguments = fields.stream().skip(2).map(field -> new String(field, UTF_8));
            System.setIn(new ByteArrayInputStream(fields.get(0)));
            var before = Thread.getAllStackTraces().keySet();
            var tool = load(new String(fields.get(1), UTF_8), Path.of(outputFile[0]).getParent());
            int status = run(tool, arguments.toArray(String[]::new));
            if (!Boolean.getBoolean("allowOpenClients") && !haveClientsEnded(before)) {
                Runtime.getRuntime().halt(status);
            }
            results.println(status);
        }
        Runtime.getRuntime().halt(0);
    }

    private static Class<?> load(String tool, Path classes) throws Exception {
        if (!tool.endsWith(".java")) {
            return Class.forName(tool);
        }
        var compiler = ToolProvider.getSystemJavaCompiler();
        if (compiler.run(null, null, null, "-proc:none", "-d", classes.toString(), tool) != 0) {
            throw new IllegalArgumentException(tool + " does not compile");
        }
        var name = Path.of(tool).getFileName().toString().replace(".java", "");
        return new URLClassLoader(new URL[] {classes.toUri().toURL()}).loadClass(name);
    }

    private static int run(Class<?> tool, String[] arguments) throws Exception {
        var main = tool.getMethod("main", String[].class);
        var consumed = ConsoleConsumer.class.getDeclaredField("messageCount");
        consumed.setAccessible(true);
        consumed.set(null, 0);
        var status = new CompletableFuture<Integer>();
        var hooks = new CopyOnWriteArrayList<Runnable>();
        Exit.setShutdownHookAdder((name, hook) -> hooks.add(hook));
        Exit.setExitProcedure((code, message) -> {
            hasExited.set(true);
            status.complete(code);
            throw new Error("exit"); // Lets the tool's finally blocks close its clients.
        });
        var thread = new Thread(() -> {
            try {
                main.invoke(null, (Object) arguments);
                status.complete(0);
            } catch (InvocationTargetException | IllegalAccessException error) {
                System.err.print("Exception in thread \"main\" ");
                (error.getCause() == null ? error : error.getCause()).printStackTrace();
                status.complete(1);
            }
        }, "main");
        thread.start();
        int code = status.get();
        thread.join(5000);
        hooks.forEach(Runnable::run);
        if (thread.isAlive()) { // Its next exit would become the status of another tool.
            Runtime.getRuntime().halt(code);
        }
        return code;
    }

    // A tool may catch and report the error that ends it, which a real exit would not let it do.
    private static PrintStream silentAfterExit(OutputStream file) {
        var filtered = new FilterOutputStream(file) {
            @Override
            public void write(byte[] bytes, int offset, int length) throws IOException {
                if (!hasExited.get()) {
                    out.write(bytes, offset, length);
                }
            }
        };
        return new PrintStream(filtered, true, UTF_8) {
            @Override
            public void close() {}
        };
    }

    // A client that stays open would keep connecting to a port that a later test may get.
    private static boolean haveClientsEnded(Set<Thread> before) throws InterruptedException {
        for (var thread : Thread.getAllStackTraces().keySet()) {
            if (!before.contains(thread) && thread.getName().matches("(?i).*(kafka|consumer).*")) {
                thread.join(1000);
                if (thread.isAlive()) {
                    return false;
                }
            }
        }
        return true;
    }
}
