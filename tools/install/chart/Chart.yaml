apiVersion: v2
name: helenus
description: Helenus, a wide-column database that is compatible with Apache Cassandra
type: application
version: 0.3.0
kubeVersion: ">=1.27.0-0"
keywords: [database, cassandra, cql]
