/** Tables and rows in SQL that both SQLite and PostgreSQL read. The times have several of the forms that applications store. */

export const FLEET_SCHEMA = `
CREATE TABLE machines (
  id TEXT NOT NULL PRIMARY KEY, app TEXT, region TEXT, state TEXT, cpus INTEGER, memory_mb INTEGER, load DOUBLE PRECISION,
  healthy BOOLEAN, created TIMESTAMPTZ, day DATE, updated_ms BIGINT, meta JSONB, note TEXT, secret BYTEA
);
CREATE TABLE apps (app TEXT NOT NULL PRIMARY KEY, owner TEXT, price NUMERIC(10, 2), parent TEXT);
CREATE TABLE events (id INTEGER NOT NULL PRIMARY KEY, machine TEXT, kind TEXT, at TIMESTAMPTZ, ms INTEGER);
CREATE VIEW usage AS SELECT app, count(*) AS machines, sum(cpus) AS cpus, avg(load) AS load FROM machines GROUP BY app;
CREATE VIEW ports AS SELECT id, meta ->> 'port' AS port, cpus > 2 AS big FROM machines;
`;

export const FLEET_ROWS = [
  `INSERT INTO machines VALUES
    ('m1', 'web', 'iad', 'started', 2, 512, 0.5, true, '2024-03-01 10:00:00', '2024-03-01', 1709287200000, '{"port":80,"tls":true,"tags":["a","b"]}', 'First one', NULL),
    ('m2', 'web', 'ams', 'started', 4, 1024, 0.256, true, '2024-03-01T06:30:15Z', '2024-03-01', 1709274615500, '{"port":443,"tls":false,"team":{"name":"core"}}', NULL, NULL),
    ('m3', 'db_1', 'iad', 'stopped', 8, 4096, 2.5, false, '2024-02-29 23:59:59.25', '2024-02-29', 1709251199250, '{"port":"5432"}', ' padded ', NULL),
    ('m4', 'db21', 'syd', 'started', 1, 256, NULL, NULL, '2024-03-02 01:00:00+02:00', '2024-03-02', 1709334000000, '{}', 'a,b,c', NULL),
    ('m5', 'Émile', 'ams', 'created', 3, 768, 1, false, '2023-12-31 12:00:00', '2023-12-31', 1704024000000, NULL, '100%', NULL),
    ('m6', 'cache', 'iad', 'destroyed', NULL, 2048, 0, true, NULL, NULL, 0, '{"port":null}', '', NULL)`,
  `INSERT INTO apps VALUES ('web', 'ann', 10.5, NULL), ('db_1', 'bob', 99.99, 'web'), ('cache', 'ann', 3, 'db_1'), ('idle', NULL, 0.1, NULL)`,
  `INSERT INTO events VALUES (1, 'm1', 'start', '2024-03-01 10:00:05', 120), (2, 'm1', 'check', '2024-03-01 10:04:59', 15),
    (3, 'm2', 'start', '2024-03-01T06:31:00Z', 340), (4, 'm3', 'start', '2024-03-01 00:00:10', 95),
    (5, 'm3', 'stop', '2024-03-03 08:15:00', 15), (6, 'm9', 'check', '2024-03-10 17:45:30', NULL)`,
];
