/** The bearer tokens that a cluster's agents accept, in a replicated table: a token works at every agent, and is revoked everywhere. */
import { must } from "@patina/base";
import { rowsTable } from "./layout.js";
import { parseSchema, type TableSchema } from "./schema.js";

/** Only the engine writes these rows. `hash` is the SHA-256 of the token, and `expires` is in Unix ms. */
export const TOKENS_TABLE: TableSchema = must(
  parseSchema(
    `CREATE TABLE _patina_tokens (
      id TEXT NOT NULL PRIMARY KEY,
      name TEXT NOT NULL DEFAULT '',
      scope TEXT NOT NULL DEFAULT '',
      hash TEXT NOT NULL DEFAULT '',
      expires INTEGER NOT NULL DEFAULT 0)`,
    true,
  ).tables[0],
  "a table",
);

/** Where the rows are written, and where they are read. `records/access-records.ts` has their kinds. */
export const TOKENS = { table: TOKENS_TABLE.name, rows: rowsTable(TOKENS_TABLE.name) } as const;
