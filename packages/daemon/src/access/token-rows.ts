/**
 * The rows of the table of tokens. Besides tokens it has records, whose id has a prefix and whose `hash` has their details as JSON:
 *
 *   origin:<token's id>         who made the token
 *   revoked:<credential's id>   a revocation, which stays for good
 *   extended:<token's id>:<end> a later end. The latest counts, so two extensions need no order
 *   join:<token's id>           see join-tokens.ts
 *   used:<id>:<end>             see ending-watch.ts
 *   signer:<node>               see the feature for enrolment
 *
 * Earlier releases know the table, so they replicate and restore these records unchanged. No bearer token can have such an id.
 */
import type { Extension, Revocation, StoredToken, TokenOrigin } from "@patina/api";
import type { RowWrite } from "@patina/base";
import { type SqliteStore, TOKENS } from "@patina/store";
import { z } from "zod";

type Store = Pick<SqliteStore, "read">;

const { origin: ORIGIN, revoked: REVOKED } = TOKENS;
export const EXTENDED = "extended:";
/** All ids that begin with `revoked:`, as a range of the key. */
const IS_REVOCATION = `id > '${REVOKED}' AND id < 'revoked;'`;
const TOKENS_WITH_ORIGINS = `SELECT t.id, t.name, t.scope, t.hash, t.expires, o.hash FROM ${TOKENS.rows} t
  LEFT JOIN ${TOKENS.rows} o ON o.id = '${ORIGIN}' || t.id WHERE t.id NOT LIKE '%:%'`;

/** The latest time that a date can have. */
const TIME_MS_MAX = 8.64e15;
export const timeMs = z.number().min(0).max(TIME_MS_MAX);
const grant = z.object({ certificate: z.string(), signature: z.string(), at: timeMs });
const origin = z.object({
  by: z.string(),
  issuers: z.array(z.string()),
  at: timeMs,
  grant: grant.optional(),
  keeper: grant.extend({ expiresMs: timeMs }).optional(),
});
const extension = z.object({ expiresMs: timeMs, at: timeMs, grant: grant.optional() });
const revocation = z.object({ by: z.string(), at: timeMs });

export function readToken(store: Store, id: string): StoredToken | undefined {
  return store.read(`${TOKENS_WITH_ORIGINS} AND t.id = ?`, [id]).map((row) => tokenIn(store, row))[0];
}

/** The latest to expire first, without regard to extensions. */
export function readTokens(store: Store): StoredToken[] {
  return store.read(`${TOKENS_WITH_ORIGINS} ORDER BY t.expires DESC, t.id`).map((row) => tokenIn(store, row));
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
  return [{ table: TOKENS.table, values }, ...(made === undefined ? [] : [originRow(id, made)])];
}

export function originRow(id: string, made: TokenOrigin): RowWrite {
  return record(ORIGIN + id, made);
}

export function tokenDeletions(store: Store, { id, origin: made }: StoredToken): RowWrite[] {
  const ids = made === undefined ? [id] : [id, ORIGIN + id];
  return [...ids.map(deletion), ...extensionDeletions(store, id)];
}

/** By the rest of their ids. `prefix` ends with a colon. Records that do not fit the schema are left out. */
export function readRecords<T>(store: Store, prefix: string, schema: z.ZodType<T>): Map<string, T> {
  const rows = store.read(`SELECT id, hash FROM ${TOKENS.rows} WHERE id > ? AND id < ?`, [
    prefix,
    `${prefix.slice(0, -1)};`,
  ]);
  return new Map(
    rows.flatMap(([id, text]) => {
      const details = parsed(schema, text);
      return details === undefined ? [] : [[String(id).slice(prefix.length), details] as const];
    }),
  );
}

/** The extensions of one token, or of all, by the rest of their ids. */
export function readExtensions(store: Store, id?: string): Map<string, Extension> {
  return readRecords(store, id === undefined ? EXTENDED : `${EXTENDED}${id}:`, extension);
}

export function readExtension(store: Store, id: string): Extension | undefined {
  return [...readExtensions(store, id).values()].toSorted((a, b) => b.expiresMs - a.expiresMs)[0];
}

/** It replaces the extensions that this agent knows. */
export function extensionRows(store: Store, id: string, next: Extension): RowWrite[] {
  const key = `${EXTENDED}${id}:${next.expiresMs}`;
  return [...extensionDeletions(store, id).filter(({ values }) => values["id"] !== key), record(key, next)];
}

export function extensionDeletions(store: Store, id: string): RowWrite[] {
  return [...readExtensions(store, id).keys()].map((end) => deletion(`${EXTENDED}${id}:${end}`));
}

export function deletion(id: string): RowWrite {
  return { table: TOKENS.table, values: { id }, deleted: true };
}

export function revocationRow({ id, by, atMs }: Revocation): RowWrite {
  return record(REVOKED + id, { by, at: Math.floor(atMs) });
}

export function record(id: string, details: object): RowWrite {
  const values = { id, name: "a record, and no token", scope: "", hash: JSON.stringify(details), expires: 0n };
  return { table: TOKENS.table, values };
}

function tokenIn(store: Store, [id, name, right, hash, expires, made]: readonly unknown[]): StoredToken {
  const expiresMs = Math.min(Math.max(Number(expires), 0), TIME_MS_MAX);
  const token = { id: String(id), name: String(name), right: String(right), hash: String(hash), expiresMs };
  return { ...token, origin: parsed(origin, made), extension: readExtension(store, token.id) };
}

function parsed<T>(schema: z.ZodType<T>, text: unknown): T | undefined {
  try {
    return typeof text === "string" ? schema.parse(JSON.parse(text)) : undefined;
  } catch {
    return undefined; // Any member can write these rows, and a bad one must not stop the others from being read.
  }
}
