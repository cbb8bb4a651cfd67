/**
 * Carries a PostgreSQL client's query parameters from its session to the child process that runs the query. That
 * process accepts only SQL and a flat list of values, but PostgreSQL's parameters also have types and formats. Those
 * are therefore packed as JSON into the first value, and the parameters' raw bytes follow.
 */
import type { SqlValue, Statement } from "@patina/base";

/** The value of a parameter such as `$1`, as the client sent it. `bytes` is null for NULL. */
export interface Bound {
  readonly bytes: Uint8Array | null;
  readonly isBinary: boolean;
}

export interface Request {
  /** The type ids of the parameters, with 0 where the client declared no type. */
  readonly oids: readonly number[];
  /** If omitted, the query is only described, not run. The result then has one row per parameter, with its type id. */
  readonly values?: readonly Bound[];
}

export function packed({ oids, values }: Request): SqlValue[] {
  return [JSON.stringify([oids, values?.map(({ isBinary }) => isBinary)]), ...(values ?? []).map(({ bytes }) => bytes)];
}

export function unpacked(params: Statement["params"]): Request {
  const [head, ...rest] = Object.values(params);
  const [oids, formats] = JSON.parse(String(head)) as [number[], boolean[] | null];
  // JSON turns the missing formats of a describe-only request into null.
  if (formats === null) return { oids };
  return { oids, values: formats.map((isBinary, i) => ({ isBinary, bytes: rest[i] as Uint8Array | null })) };
}
