"""A write with a null range bound is refused and changes nothing. Cassandra 5.0 fails on it
internally, so there is no golden test."""

import cqlwire
import pytest


@pytest.mark.parametrize('order', ['ASC', 'DESC'])
@pytest.mark.parametrize('mode', ['off', 'full'])
def test_a_null_bound_deletes_nothing(server, keyspace, order, mode):
    c = server.connect()
    c.query(f'USE {keyspace}')
    c.query('CREATE TABLE t (p int, c int, d int, PRIMARY KEY (p, c, d)) '
            f"WITH CLUSTERING ORDER BY (c {order}, d ASC) AND transactional_mode = '{mode}'")
    c.query('INSERT INTO t (p, c, d) VALUES (1, 1, 1)')
    insert = 'INSERT INTO t (p, c, d) VALUES (1, 2, 2)'
    forms = ['DELETE {}', f'BEGIN BATCH {insert}; DELETE {{}}; APPLY BATCH',
             f'BEGIN BATCH {insert} IF NOT EXISTS; DELETE {{}}; APPLY BATCH']
    if mode == 'full':
        forms += ['BEGIN TRANSACTION DELETE {}; COMMIT TRANSACTION',
                  f'BEGIN TRANSACTION LET x = (SELECT * {{}} LIMIT 1); {insert}; '
                  'COMMIT TRANSACTION']
    for form in forms:
        for bound in ('c > ?', 'c >= ?', 'c < ?', 'c <= ?', 'c > ? AND c < 5', 'c = 1 AND d > ?',
                      'c > blob_as_int(?)', '(c, d) > ?', '(c, d) > (0, ?)', 'c BETWEEN ? AND 5',
                      'c != ?', 'c NOT IN ?'):
            with pytest.raises(cqlwire.CqlError, match='Invalid null value'):
                c.query(form.format(f'FROM t WHERE p = 1 AND {bound}'), [None])
    assert c.query('SELECT c FROM t').rows == [[b'\0\0\0\1']]
