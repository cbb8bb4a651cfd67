/**
 * Converts between API tokens and their rows in the replicated table of tokens. The same table holds three other kinds
 * of record: a token's _origin_ (who created it), its _extensions_ (later expiry times), and revocations. Functions
 * that return `RowWrite` only build rows, which the caller then commits.
 */
import type { Extension, Revocation, StoredToken, TokenOrigin } from "@patina/api";
import type { RowWrite } from "@patina/base";
import {
  ACCESS_RECORDS,
  readRecord,
  readRecords,
  buildRecordDeletion,
  buildRecordWrite,
  type ReplicatedDatabase,
  TIME_MS_MAX,
  TOKENS,
} from "@patina/database";

type ReadableDatabase = Pick<ReplicatedDatabase, "read">;

const { token: TOKEN, origin: ORIGIN, revocation: REVOCATION, extension: EXTENSION } = ACCESS_RECORDS;
/** `key.sql` is the condition that selects one kind of record from the shared table. */
const ALL_TOKENS = `SELECT id, name, scope, hash, expires FROM ${TOKENS.rows} WHERE ${TOKEN.key.sql}`;

export function readToken(database: ReadableDatabase, id: string): StoredToken | undefined {
  return database.read(`${ALL_TOKENS} AND id = ?`, [id]).map((row) => tokenFromRow(database, row))[0];
}

/** Reads all tokens, sorted by their original expiry time, latest first. Extensions do not affect the order. */
export function readTokens(database: ReadableDatabase): StoredToken[] {
  return database.read(`${ALL_TOKENS} ORDER BY expires DESC, id`).map((row) => tokenFromRow(database, row));
}

/** Reads all revocations. A record with invalid details still counts, so that its credential stays revoked. */
export function readRevocations(database: ReadableDatabase): Revocation[] {
  return readRecords(database, REVOCATION).map(({ parts: [id = ""], details }) => {
    return { id, by: details?.by ?? "", atMs: details?.at ?? 0 };
  });
}

export function countRevocations(database: ReadableDatabase): number {
  return Number(database.read(`SELECT count(*) FROM ${TOKENS.rows} WHERE ${REVOCATION.key.sql}`)[0]?.[0]);
}

export function tokenRows({ id, name, right, hash, expiresMs, origin: tokenOrigin }: StoredToken): RowWrite[] {
  const values = { id, name, scope: right, hash, expires: BigInt(Math.floor(expiresMs)) };
  return [{ table: TOKENS.table, values }, ...(tokenOrigin === undefined ? [] : [originRow(id, tokenOrigin)])];
}

export function originRow(id: string, tokenOrigin: TokenOrigin): RowWrite {
  return buildRecordWrite(ORIGIN, [id], tokenOrigin);
}

export function tokenDeletions(database: ReadableDatabase, { id, origin: tokenOrigin }: StoredToken): RowWrite[] {
  const kinds = tokenOrigin === undefined ? [TOKEN] : [TOKEN, ORIGIN];
  return [...kinds.map((kind) => buildRecordDeletion(kind, [id])), ...extensionDeletions(database, id)];
}

/** Returns the token's extension with the latest expiry. There can be several if two agents extended it at once. */
export function readExtension(database: ReadableDatabase, id: string): Extension | undefined {
  const extensions = readRecords(database, EXTENSION, id).flatMap(({ details }) => details ?? []);
  return extensions.toSorted((a, b) => b.expiresMs - a.expiresMs)[0];
}

/** Returns the rows that store a new extension, and delete the token's other extensions that this agent knows. */
export function extensionRows(database: ReadableDatabase, id: string, next: Extension): RowWrite[] {
  // An extension with the same expiry has the same key. It is overwritten, and so is left out of the deletions.
  const row = buildRecordWrite(EXTENSION, [id, String(next.expiresMs)], next);
  return [...extensionDeletions(database, id).filter(({ values }) => values["id"] !== row.values["id"]), row];
}

export function extensionDeletions(database: ReadableDatabase, id: string): RowWrite[] {
  return readRecords(database, EXTENSION, id).map(({ parts }) => buildRecordDeletion(EXTENSION, parts));
}

export function revocationRow({ id, by, atMs }: Revocation): RowWrite {
  return buildRecordWrite(REVOCATION, [id], { by, at: Math.floor(atMs) });
}

function tokenFromRow(database: ReadableDatabase, [id, name, right, hash, expires]: readonly unknown[]): StoredToken {
  const expiresMs = Math.min(Math.max(Number(expires), 0), TIME_MS_MAX);
  const token = { id: String(id), name: String(name), right: String(right), hash: String(hash), expiresMs };
  return { ...token, origin: readRecord(database, ORIGIN, token.id), extension: readExtension(database, token.id) };
}
