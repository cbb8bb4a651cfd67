/**
 * Reads and edits the API tokens in an image, a restored database file that no agent has opened yet. A restore takes
 * data back in time, but must not bring a revoked token back, so it transfers revocations between files. The edits are
 * ordinary writes, which can be uploaded as an incremental checkpoint.
 */
import type { RowWrite } from "@patina/base";
import { queryImage } from "./edit-image.ts";
import { commitRows, type Editor, withConnection, withDatabase } from "./image-access.ts";
import { TOKENS } from "./tables/tokens.ts";

/** Copies the rows with these ids from the other database's token table, unless `path` already has them. */
export function copyTokens(path: string, otherPath: string, ids: ReadonlySet<string>, { node, wallMs }: Editor): void {
  const existing = new Set(queryImage(path, `SELECT id FROM ${TOKENS.rows}`).map(String));
  const sql = `SELECT id, name, scope, hash, expires FROM ${TOKENS.rows}`;
  const rows = withConnection(otherPath, (db) => db.prepare(sql).safeIntegers(true).all() as RowWrite["values"][])
    .filter(({ id }) => ids.has(String(id)) && !existing.has(String(id)))
    .map((values) => ({ table: TOKENS.table, values }));
  if (rows.length > 0) withDatabase(path, (database) => commitRows(database, wallMs, rows), node);
}
