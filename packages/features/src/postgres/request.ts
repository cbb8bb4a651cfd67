/** A query on its way from a session to a reader process, which takes only SQL and a list of values. */
import type { SqlValue, Statement } from "@patina/base";

export interface Bound {
  readonly bytes: Uint8Array | null;
  readonly isBinary: boolean;
}

export interface Request {
  /** The types of the parameters; 0 where the client has named none. */
  readonly oids: readonly number[];
  /** Without values the query does not run, and its answer has one row for each parameter: the id of its type. */
  readonly values?: readonly Bound[];
}

export function packed({ oids, values }: Request): SqlValue[] {
  return [JSON.stringify([oids, values?.map(({ isBinary }) => isBinary)]), ...(values ?? []).map(({ bytes }) => bytes)];
}

export function unpacked(params: Statement["params"]): Request {
  const [head, ...rest] = Object.values(params);
  const [oids, formats] = JSON.parse(String(head)) as [number[], boolean[] | null];
  if (formats === null) return { oids };
  return { oids, values: formats.map((isBinary, i) => ({ isBinary, bytes: rest[i] as Uint8Array | null })) };
}
