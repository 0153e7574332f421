CREATE KEYSPACE IF NOT EXISTS gq_project_windows WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1};
USE gq_project_windows;
SOURCE 'windows.cql'
SELECT id, name FROM windows;
DESCRIBE TABLE windows;
SOURCE 'missing.cql'
