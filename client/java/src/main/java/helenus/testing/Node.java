package helenus.testing;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.CqlSessionBuilder;
import com.datastax.oss.driver.api.core.config.DefaultDriverOption;
import com.datastax.oss.driver.api.core.config.DriverConfigLoader;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;

/** A running helenusd in a directory of its own. Both are gone when this process ends, however. */
public final class Node implements AutoCloseable {
    /**
     * Starts a program and reads its own input until that ends, as it does with this process. Then
     * the program and its directory go.
     */
    private static final String KEEPER = String.join("\n",
        "directory=$1", "shift", "\"$@\" </dev/null &", "echo $!", "exec >/dev/null", "cat",
        "kill -9 $!", "wait $! 2>/dev/null", "rm -rf \"$directory\"");

    private final Path directory;
    private final String host;
    private final int port;
    private final String datacenter;
    private final Process keeper;
    private final BufferedReader output;
    private final long pid;

    private Node(String host, int port, int storagePort, String datacenter, Path template,
                 String... options) throws IOException {
        this.host = host;
        this.port = port;
        this.datacenter = datacenter;
        String helenusd = program("helenusd");
        directory = Files.createTempDirectory("helenus-test.");
        Path data = directory.resolve("data"), log = directory.resolve("log");
        if (template != null) {
            run(List.of("cp", "-r", template.toString(), data.toString()));
        }
        List<String> command = new ArrayList<>(List.of(
            "sh", "-c", KEEPER, "helenus-test", directory.toString(), helenusd,
            "--directory", data.toString(), "--rpc-address", host,
            "--native-transport-port", String.valueOf(port),
            "--storage-port", String.valueOf(storagePort), "--data-center", datacenter,
            "--shards", "1", "--loops", "1", "--admin-port", "0",
            "--commitlog-sync", "periodic", "--auto-snapshot", "false"));
        command.addAll(Arrays.asList(options));
        keeper = new ProcessBuilder(command).redirectError(log.toFile()).start();
        output = new BufferedReader(new InputStreamReader(keeper.getInputStream()));
        pid = Long.parseLong(output.readLine().trim());
        for (String line = output.readLine(); line == null || !line.contains("serving CQL");
                line = output.readLine()) {
            if (line == null) {
                String said = Files.readString(log);
                close();
                throw new IOException("helenusd did not start:\n" + said);
            }
        }
    }

    /** A node on a free port; template is the directory of a stopped one, or null. */
    static Node start(Path template) {
        for (int left = 9;; left--) {
            try {
                int port = freePort("127.0.0.1", 0);
                return new Node("127.0.0.1", port, freePort("127.0.0.1", port),
                                "datacenter1", template);
            } catch (IOException e) {
                if (left == 0 || !e.getMessage().contains("in use")) {
                    throw new UncheckedIOException(e);
                }
            }
        }
    }

    /** Nodes in several datacenters, each on a loopback address of its own; "us-east", "us-east",
     * "eu-west" are three. The caller closes them. */
    public static List<Node> cluster(String... datacenters) {
        ThreadLocalRandom random = ThreadLocalRandom.current();
        String base = "127." + random.nextInt(16, 255) + "." + random.nextInt(1, 255) + ".";
        List<Node> nodes = new ArrayList<>();
        try {
            int port = freePort(base + 1, 0), storagePort = freePort(base + 1, port);
            for (String datacenter : datacenters) {
                String host = base + (nodes.size() + 1);
                // Who reaches these loopback addresses may ask the nodes as a client, too.
                nodes.add(new Node(host, port, storagePort, datacenter, null,
                                   "--listen-address", host, "--seeds", base + 1,
                                   "--server-encryption-options.optional", "true"));
            }
        } catch (IOException e) {
            nodes.forEach(Node::close);
            throw new UncheckedIOException(e);
        }
        return nodes;
    }

    public String host() {
        return host;
    }

    public int port() {
        return port;
    }

    /** A session of the Java driver, which the caller closes; keyspace may be null. */
    public CqlSession connect(String keyspace) {
        /* The driver would wait for two seconds before it ends. */
        DriverConfigLoader config = DriverConfigLoader.programmaticBuilder()
            .withInt(DefaultDriverOption.NETTY_IO_SHUTDOWN_QUIET_PERIOD, 0)
            .withInt(DefaultDriverOption.NETTY_ADMIN_SHUTDOWN_QUIET_PERIOD, 0).build();
        CqlSessionBuilder builder = CqlSession.builder().withConfigLoader(config)
            .addContactPoint(new InetSocketAddress(host, port)).withLocalDatacenter(datacenter);
        return (keyspace == null ? builder : builder.withKeyspace(keyspace)).build();
    }

    /** Runs the statements of a CQL file, as cqlsh does, but without the user's cqlshrc. */
    void load(String file, String keyspace) throws IOException {
        run(List.of(program("cqlsh"), "--cqlshrc", "/dev/null", "-f", file, "-k", keyspace, host,
                    String.valueOf(port)));
    }

    /** Ends the node and leaves what it stored, until this process ends. */
    Path rest() throws IOException {
        ProcessHandle.of(pid).ifPresent(ProcessHandle::destroy);
        while (output.readLine() != null) {
            continue;
        }
        return directory.resolve("data");
    }

    /** Ends the node at once and removes all that it stored. */
    @Override
    public void close() {
        try {
            keeper.getOutputStream().close();
            keeper.waitFor();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static void run(List<String> command) throws IOException {
        Process done = new ProcessBuilder(command).redirectErrorStream(true).start();
        done.getOutputStream().close();
        String said = new String(done.getInputStream().readAllBytes());
        try {
            if (done.waitFor() != 0 || !said.isBlank()) {
                throw new IOException(String.join(" ", command) + ": " + said);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Beside $HELENUSD, or on the path. */
    private static String program(String name) throws IOException {
        String named = System.getenv("HELENUSD");
        if (named != null) {
            return Path.of(named).resolveSibling(name).toString();
        }
        for (String folder : System.getenv().getOrDefault("PATH", "").split(":")) {
            Path found = Path.of(folder, name);
            if (Files.isExecutable(found)) {
                return found.toString();
            }
        }
        throw new IOException("no " + name
            + ": install Helenus, or set HELENUSD to the path of helenusd");
    }

    /** One that nobody listens on now, below those that outgoing connections take. */
    private static int freePort(String host, int otherThan) throws IOException {
        while (true) {
            int port = ThreadLocalRandom.current().nextInt(12000, 32000);
            if (port == otherThan) {
                continue;
            }
            try (ServerSocket s = new ServerSocket(port, 1, InetAddress.getByName(host))) {
                return s.getLocalPort();
            } catch (java.net.BindException e) {
                continue;
            }
        }
    }
}
