/**
 * Read-only queries for PostgreSQL's clients.
 *
 *   wire/     the protocol: logging in, simple and extended queries, cancelling
 *   sql/      for the processes that run queries: PostgreSQL's syntax, functions and catalogs, as far as clients need them
 */
export { defaultPostgresLimits, type PostgresAgent } from "./ports.js";
export { postgresDialect } from "./sql/dialect.js";
export { postgresConnections } from "./wire/connections.js";
