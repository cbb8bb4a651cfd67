/**
 * The rows of the table of tokens. Besides tokens it has two kinds of record, whose id has a prefix and whose `hash` has their details as JSON:
 *
 *   origin:<token's id>         who made the token
 *   revoked:<credential's id>   a revocation, which stays for good
 *
 * Earlier releases know the table, so they replicate and restore these records unchanged. No bearer token can have such an id.
 */
import type { Revocation, StoredToken, TokenOrigin } from "@patina/api";
import type { RowWrite } from "@patina/base";
import { type SqliteStore, TOKENS } from "@patina/store";
import { z } from "zod";

type Store = Pick<SqliteStore, "read">;

const { origin: ORIGIN, revoked: REVOKED } = TOKENS;
/** All ids that begin with `revoked:`, as a range of the key. */
const IS_REVOCATION = `id > '${REVOKED}' AND id < 'revoked;'`;
const TOKENS_WITH_ORIGINS = `SELECT t.id, t.name, t.scope, t.hash, t.expires, o.hash FROM ${TOKENS.rows} t
  LEFT JOIN ${TOKENS.rows} o ON o.id = '${ORIGIN}' || t.id WHERE t.id NOT LIKE '%:%'`;

/** The latest time that a date can have. */
const TIME_MS_MAX = 8.64e15;
const timeMs = z.number().min(0).max(TIME_MS_MAX);
const origin = z.object({
  by: z.string(),
  issuers: z.array(z.string()),
  at: timeMs,
  grant: z.object({ certificate: z.string(), signature: z.string(), at: timeMs }).optional(),
});
const revocation = z.object({ by: z.string(), at: timeMs });

export function readToken(store: Store, id: string): StoredToken | undefined {
  return store.read(`${TOKENS_WITH_ORIGINS} AND t.id = ?`, [id]).map(tokenIn)[0];
}

/** The latest to expire first. */
export function readTokens(store: Store): StoredToken[] {
  return store.read(`${TOKENS_WITH_ORIGINS} ORDER BY t.expires DESC, t.id`).map(tokenIn);
}

export function readRevocations(store: Store): Revocation[] {
  return store.read(`SELECT id, hash FROM ${TOKENS.rows} WHERE ${IS_REVOCATION}`).map(([id, details]) => {
    const { by = "", at = 0 } = parsed(revocation, details) ?? {};
    return { id: String(id).slice(REVOKED.length), by, atMs: at };
  });
}

export function countRevocations(store: Store): number {
  return Number(store.read(`SELECT count(*) FROM ${TOKENS.rows} WHERE ${IS_REVOCATION}`)[0]?.[0]);
}

export function tokenRows({ id, name, right, hash, expiresMs, origin: made }: StoredToken): RowWrite[] {
  const values = { id, name, scope: right, hash, expires: BigInt(Math.floor(expiresMs)) };
  return [{ table: TOKENS.table, values }, ...(made === undefined ? [] : [record(ORIGIN + id, made)])];
}

export function tokenDeletions({ id, origin: made }: StoredToken): RowWrite[] {
  const ids = made === undefined ? [id] : [id, ORIGIN + id];
  return ids.map((each) => ({ table: TOKENS.table, values: { id: each }, deleted: true }));
}

export function revocationRow({ id, by, atMs }: Revocation): RowWrite {
  return record(REVOKED + id, { by, at: Math.floor(atMs) });
}

function record(id: string, details: TokenOrigin | z.infer<typeof revocation>): RowWrite {
  const values = { id, name: "a record, and no token", scope: "", hash: JSON.stringify(details), expires: 0n };
  return { table: TOKENS.table, values };
}

function tokenIn([id, name, right, hash, expires, made]: readonly unknown[]): StoredToken {
  const expiresMs = Math.min(Math.max(Number(expires), 0), TIME_MS_MAX);
  const token = { id: String(id), name: String(name), right: String(right), hash: String(hash), expiresMs };
  return { ...token, origin: parsed(origin, made) };
}

function parsed<T>(schema: z.ZodType<T>, text: unknown): T | undefined {
  try {
    return typeof text === "string" ? schema.parse(JSON.parse(text)) : undefined;
  } catch {
    return undefined; // Any member can write these rows, and a bad one must not stop the others from being read.
  }
}
