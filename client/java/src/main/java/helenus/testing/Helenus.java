package helenus.testing;

import com.datastax.oss.driver.api.core.CqlSession;
import java.io.IOException;
import java.lang.reflect.Constructor;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;
import org.junit.jupiter.api.extension.ExtensionContext.Store.CloseableResource;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.jupiter.api.extension.TestInstancePostProcessor;
import org.junit.jupiter.api.extension.TestInstancePreDestroyCallback;

/**
 * Gives tests a parameter of type CqlSession: in an empty keyspace of a node that all tests of the
 * process share, also those that run in parallel; or, with files, in a database of the test's own.
 */
public final class Helenus
    implements ParameterResolver, TestInstancePostProcessor, TestInstancePreDestroyCallback {
    private static final Namespace NAMESPACE = Namespace.create(Helenus.class);
    private static final String KEYSPACE = "CREATE KEYSPACE %s WITH replication = "
        + "{'class': 'SimpleStrategy', 'replication_factor': 1}";
    private static final AtomicLong KEYSPACES = new AtomicLong();

    private final List<String> files;
    // A constructor is given the context of its class, which all tests of the class share. So its
    // session is kept by instance, and by thread until there is one.
    private final ThreadLocal<Closing> constructed = new ThreadLocal<>();
    private final Map<Object, Closing> ofInstances =
        Collections.synchronizedMap(new IdentityHashMap<>());

    public Helenus() {
        this(new String[0]);
    }

    /** CQL files that are loaded once and copied for each test. Tables that they make without a
     * keyspace are in that of the session. */
    public Helenus(String... files) {
        this.files = Arrays.asList(files);
    }

    /** What ends with the test, or with the run. */
    private static final class Closing implements CloseableResource {
        final Node node;
        final CqlSession session;
        final String keyspace;

        Closing(Node node, CqlSession session, String keyspace) {
            this.node = node;
            this.session = session;
            this.keyspace = keyspace;
        }

        @Override
        public void close() {
            if (keyspace != null) {
                session.execute("DROP KEYSPACE IF EXISTS " + keyspace);
            }
            session.close();
            if (keyspace == null) {
                node.close();
            }
        }
    }

    private static Closing shared(ExtensionContext context) {
        return context.getRoot().getStore(NAMESPACE).getOrComputeIfAbsent("node", key -> {
            Node node = Node.start(null);
            return new Closing(node, node.connect(null), null);
        }, Closing.class);
    }

    private Path template(ExtensionContext context) {
        return context.getRoot().getStore(NAMESPACE).getOrComputeIfAbsent(files, key -> {
            Node node = Node.start(null);
            try (CqlSession session = node.connect(null)) {
                session.execute(String.format(KEYSPACE, "test"));
                for (String file : files) {
                    node.load(file, "test");
                }
                return node.rest();
            } catch (IOException e) {
                node.close();
                throw new java.io.UncheckedIOException(e);
            }
        }, Path.class);
    }

    private Closing make(ExtensionContext context) {
        if (!files.isEmpty()) {
            Node node = Node.start(template(context));
            return new Closing(node, node.connect("test"), null);
        }
        Closing shared = shared(context);
        String keyspace = "test_" + KEYSPACES.incrementAndGet();
        shared.session.execute(String.format(KEYSPACE, keyspace));
        return new Closing(shared.node, shared.node.connect(keyspace), keyspace);
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        return parameter.getParameter().getType() == CqlSession.class;
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        if (parameter.getDeclaringExecutable() instanceof Constructor) {
            return ofConstructor(parameter, context).session;
        }
        Closing own = ofInstances.get(parameter.getTarget().orElse(null));
        return own != null ? own.session : context.getStore(NAMESPACE)
            .getOrComputeIfAbsent("session", key -> make(context), Closing.class).session;
    }

    private Closing ofConstructor(ParameterContext parameter, ExtensionContext context) {
        Class<?>[] types = parameter.getDeclaringExecutable().getParameterTypes();
        if (Arrays.asList(types).indexOf(CqlSession.class) == parameter.getIndex()) {
            Closing made = make(context);
            context.getStore(NAMESPACE).put(made, made); // should the constructor throw
            constructed.set(made);
        }
        return constructed.get();
    }

    @Override
    public void postProcessTestInstance(Object instance, ExtensionContext context) {
        Closing made = constructed.get();
        constructed.remove();
        if (made != null && context.getStore(NAMESPACE).remove(made) != null) {
            ofInstances.put(instance, made);
        }
    }

    @Override
    public void preDestroyTestInstance(ExtensionContext context) {
        TestInstancePreDestroyCallback.preDestroyTestInstances(context, instance -> {
            Closing own = ofInstances.remove(instance);
            if (own != null) {
                own.close();
            }
        });
    }
}
