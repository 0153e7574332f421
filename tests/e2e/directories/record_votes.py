#!/usr/bin/env python3
"""Records a node with the Paxos state of transactions, for test_paxos_purge.py.

    HELENUSD=build/release/bin/helenusd tests/e2e/directories/record_votes.py paxos-v4

Each transaction writes one row of ks.kept, and one of a table that is then dropped. The clock is
two years behind, as in record_runs.py."""

from record_runs import helenus, main


def record(directory):
    node = helenus.Node(directory, ['--shards', '1', '--cluster-name', 'recorded',
                                    '--auto-snapshot', 'false']).start()
    query = node.connect().query
    query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
          "'replication_factor': 1}")
    for table in 'kept', 'dropped':
        query(f"CREATE TABLE ks.{table} (k int PRIMARY KEY, v text) WITH transactional_mode = 'full'")
    for k in range(50):
        query(f"BEGIN TRANSACTION INSERT INTO ks.kept (k, v) VALUES ({k}, 'RETAIN'); "
              f"INSERT INTO ks.dropped (k, v) VALUES ({k}, 'ERASED'); COMMIT TRANSACTION")
    query('DROP TABLE ks.dropped')
    node.kill()


if __name__ == '__main__':
    main(record)
