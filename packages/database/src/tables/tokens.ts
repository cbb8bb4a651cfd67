/**
 * Defines the system table of the bearer tokens that a cluster's agents accept. The table is replicated, so a token
 * works at every agent, and revoking it takes effect everywhere. It also holds other access-control records, such as
 * revocations and join tokens.
 */
import { rowsTable } from "./layout.ts";
import { parseSystemTable } from "./schema.ts";
import type { TableSchema } from "./table-schema.ts";

/** Users cannot write to this table. `hash` is the SHA-256 of the token, and `expires` is in Unix milliseconds. */
export const TOKENS_TABLE: TableSchema = parseSystemTable(
  `CREATE TABLE _patina_tokens (
      id TEXT NOT NULL PRIMARY KEY,
      name TEXT NOT NULL DEFAULT '',
      scope TEXT NOT NULL DEFAULT '',
      hash TEXT NOT NULL DEFAULT '',
      expires INTEGER NOT NULL DEFAULT 0)`,
);

/** The table's names: `table` is for writes, and `rows` is for SQL queries. */
export const TOKENS = { table: TOKENS_TABLE.name, rows: rowsTable(TOKENS_TABLE.name) } as const;
