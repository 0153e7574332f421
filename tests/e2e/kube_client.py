"""An application in the network of kube.py, with the driver's default policies. It is a process of
its own, as the threads of a driver stay in the network namespace in which they began.

    kube_client.py load HOST PASSWORD [CA]   for each line of its input, it waits for further
                                             requests, and prints the failures so far
    kube_client.py s3 HOST                   serves a bucket, and prints its URL
"""

import json
import ssl
import sys

from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Cluster

import ledger
import object_stores


def load(host, password, ca=None):
    context = ca and ssl.create_default_context(cafile=ca)
    if context:
        context.check_hostname = False
    driver = Cluster([host], auth_provider=PlainTextAuthProvider('cassandra', password),
                     ssl_context=context, protocol_version=5)
    session = driver.connect()
    session.execute("CREATE KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', "
                    "'datacenter1': 3}")
    session.execute(ledger.TABLE)
    with ledger.Ledger([session] * 4, pause_s=0.02) as book:
        for _ in sys.stdin:
            book.progress(100)
            print(json.dumps(book.failures[:5]), flush=True)
    book.check(session, 'ALL', 'at the end')
    print(json.dumps(book.failures[:5]), flush=True)
    driver.shutdown()


def s3(host):
    print(object_stores.Mock(host).url, flush=True)
    sys.stdin.read()


if __name__ == '__main__':
    {'load': load, 's3': s3}[sys.argv[1]](*sys.argv[2:])
