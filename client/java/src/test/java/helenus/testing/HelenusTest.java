package helenus.testing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;

import com.datastax.oss.driver.api.core.CqlSession;
import java.util.List;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.RegisterExtension;

@ExtendWith(Helenus.class)
class HelenusTest {
    @RepeatedTest(3)
    void eachHasAnEmptyKeyspace(CqlSession session) {
        session.execute("CREATE TABLE users (id int PRIMARY KEY, name text)");
        assertNull(session.execute("SELECT name FROM users").one());
        session.execute("INSERT INTO users (id, name) VALUES (1, 'Ada')");
        assertEquals("Ada", session.execute("SELECT name FROM users").one().getString(0));
    }

    @Test
    void datacenters() {
        List<Node> nodes = Node.cluster("us-east", "eu-west");
        try (CqlSession session = nodes.get(0).connect(null)) {
            assertEquals("eu-west", session.execute("SELECT data_center FROM system.peers").one()
                .getString(0));
        } finally {
            nodes.forEach(Node::close);
        }
    }
}

class SchemaTest {
    @RegisterExtension
    static final Helenus HELENUS = new Helenus("src/test/resources/schema.cql");

    @RepeatedTest(3)
    void schemaIsCopied(CqlSession session) {
        assertNull(session.execute("SELECT k FROM t").one());
        session.execute("INSERT INTO t (k) VALUES (1)");
    }
}

@ExtendWith(Helenus.class)
class ConstructorTest {
    private final CqlSession own;

    ConstructorTest(CqlSession session) {
        own = session;
        own.execute("CREATE TABLE t (k int PRIMARY KEY)");
    }

    @RepeatedTest(3)
    void eachInstanceHasItsSession(CqlSession session) {
        assertSame(own, session);
        assertNull(own.execute("SELECT k FROM t").one());
        own.execute("INSERT INTO t (k) VALUES (1)");
    }
}
