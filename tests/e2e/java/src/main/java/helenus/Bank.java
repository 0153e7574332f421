package helenus;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.cql.BatchStatement;
import com.datastax.oss.driver.api.core.cql.BatchType;
import com.datastax.oss.driver.api.core.cql.PreparedStatement;
import java.net.InetSocketAddress;

/**
 * Transactions: ada's 100 go to bob in steps of 30, as long as they last. Arguments: PORT HOST;
 * prints "ok" at the end, or fails.
 */
public final class Bank {
    private static final String MOVE = "BEGIN TRANSACTION "
        + "LET payer = (SELECT balance FROM bank.accounts WHERE name = :payer); "
        + "SELECT payer.balance; IF payer.balance >= :amount THEN "
        + "UPDATE bank.accounts SET balance -= :amount WHERE name = :payer; "
        + "UPDATE bank.accounts SET balance += :amount WHERE name = :payee; "
        + "END IF COMMIT TRANSACTION";

    public static void main(String[] args) {
        try (CqlSession session = CqlSession.builder()
                 .addContactPoint(new InetSocketAddress(args[1], Integer.parseInt(args[0])))
                 .withLocalDatacenter("us-east").build()) {
            PreparedStatement move = session.prepare(MOVE);
            PreparedStatement open =
                session.prepare("INSERT INTO bank.accounts (name, balance) VALUES (?, ?)");
            session.execute(BatchStatement.newInstance(BatchType.LOGGED, open.bind("ada", 100),
                                                       open.bind("bob", 0)));
            for (int want : new int[] {100, 70, 40, 10, 10}) {
                int had = session.execute(move.bind().setString("payer", "ada")
                    .setString("payee", "bob").setInt("amount", 30)).one().getInt(0);
                if (had != want)
                    throw new AssertionError("ada had " + had + ", not " + want);
            }
        }
        System.out.println("ok");
    }
}
