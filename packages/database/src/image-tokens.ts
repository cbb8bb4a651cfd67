/**
 * Reads and edits the API tokens in an image, a restored database file that no agent has opened yet. A restore takes
 * data back in time, but must not bring a revoked token back, so it transfers revocations between files. The edits are
 * ordinary writes, which can be uploaded as an incremental checkpoint.
 */
import type { RowWrite } from "@patina/base";
import { queryImage } from "./edit-image.ts";
import { commitRows, deletionsWhere, type Editor, withConnection, withDatabase } from "./image-access.ts";
import { recordKindOf } from "./records/registry.ts";
import type { ReplicatedDatabase } from "./replicated-database.ts";
import { decodeKey } from "./rows/row-codec.ts";
import { defaultDatabaseLimits } from "./sqlite/limits.ts";
import { TOKENS } from "./tables/tokens.ts";

/** Returns the ids of the revoked tokens for which the database still has a tombstone. */
export function revokedTokenIdsIn(path: string): ReadonlySet<string> {
  const keys = queryImage(path, `SELECT key FROM _patina_tombstones WHERE tbl = '${TOKENS.table}'`);
  return new Set(keys.map(([key]) => String(decodeKey(key as Uint8Array, defaultDatabaseLimits.rowBytesMax)[0])));
}

/** Copies the rows with these ids from the other database's token table, unless `path` already has them. */
export function copyTokens(path: string, otherPath: string, ids: ReadonlySet<string>, { node, wallMs }: Editor): void {
  const existing = new Set(queryImage(path, `SELECT id FROM ${TOKENS.rows}`).map(String));
  const sql = `SELECT id, name, scope, hash, expires FROM ${TOKENS.rows}`;
  const rows = withConnection(otherPath, (db) => db.prepare(sql).safeIntegers(true).all() as RowWrite["values"][])
    .filter(({ id }) => ids.has(String(id)) && !existing.has(String(id)))
    .map((values) => ({ table: TOKENS.table, values }));
  if (rows.length > 0) withDatabase(path, (database) => commitRows(database, wallMs, rows), node);
}

/** Copies the other database's records of revoked hosts, certificates and issuing tokens. */
export function copyRevocations(path: string, otherPath: string, editor: Editor): void {
  const ids = queryImage(otherPath, `SELECT id FROM ${TOKENS.rows}`).map(String);
  const revocations = ids.filter((id) => recordKindOf(TOKENS.table, id)?.restore === "in-any-copy");
  if (revocations.length > 0) copyTokens(path, otherPath, new Set(revocations), editor);
}

/** Deletes the tokens with these ids from the image. */
export function revokeTokensIn(path: string, tokens: ReadonlySet<string>, { node, wallMs }: Editor): void {
  const isRevoked = (id: string): boolean => tokens.has(id);
  const edit = (database: ReplicatedDatabase): void =>
    commitRows(database, wallMs, deletionsWhere(database, TOKENS.table, "id", isRevoked));
  if (tokens.size > 0) withDatabase(path, edit, node);
}
