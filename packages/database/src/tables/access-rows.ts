/**
 * Reads access-control records, such as revocations and join tokens, and builds the writes that store or delete them.
 * They share the replicated table of API tokens, which earlier releases already know. For example, a revocation has the
 * `id` "revoked:<credential>", and the column `hash` holds its details as JSON.
 *
 * Each function takes a kind of record. The kind's `key` is the template of its ids, whose placeholders are filled with
 * `parts`. The kind's `details` encodes and decodes the JSON.
 */
import type { RowWrite, SqlValue } from "@patina/base";
import { ACCESS_RECORDS, type AccessKind } from "../records/access-records.ts";
import { RECORD_TABLES } from "../records/cluster-records.ts";
import type { RecordKind } from "../records/kind.ts";
import { rowsTable } from "./layout.ts";

interface Reader {
  read(sql: string, params?: readonly SqlValue[]): readonly (readonly unknown[])[];
}

/** Returns a record's details, or undefined if the record is missing or malformed. */
export function readRecord<T>(
  database: Reader,
  { table, key, details }: AccessKind<T>,
  ...parts: readonly string[]
): T | undefined {
  const [row] = database.read(`SELECT hash FROM ${rowsTable(table)} WHERE id = ?`, [key.of(...parts)]);
  return row && details.decode(String(row[0]));
}

/** Lists the records whose keys begin with `leadingParts`. `details` is undefined for a malformed record. */
export function readRecords<T>(
  database: Reader,
  { table, key, details }: AccessKind<T>,
  ...leadingParts: readonly string[]
): { readonly parts: readonly string[]; readonly details: T | undefined }[] {
  const rows = database.read(
    `SELECT id, hash FROM ${rowsTable(table)} WHERE id > ? AND id < ?`,
    key.boundsOf(...leadingParts),
  );
  return rows.flatMap(([id, text]) => {
    const parts = key.partsIn(String(id));
    return parts === undefined ? [] : { parts, details: details.decode(String(text)) };
  });
}

/** Returns all valid records of a kind whose key has a single part, keyed by that part. */
export function recordsById<T>(database: Reader, kind: AccessKind<T>): Map<string, T> {
  const records = readRecords(database, kind);
  return new Map(
    records.flatMap(({ parts: [id = ""], details }) => (details === undefined ? [] : [[id, details] as const])),
  );
}

export function buildRecordWrite<T>(
  { table, key, details }: AccessKind<T>,
  parts: readonly string[],
  value: T,
): RowWrite {
  // Only `id` and `hash` carry data. The other columns, which describe tokens, get placeholder values.
  const values = {
    id: key.of(...parts),
    name: "a record, and no token",
    scope: "",
    hash: details.encode(value),
    expires: 0n,
  };
  return { table, values };
}

export function buildRecordDeletion(
  { table, key }: Pick<RecordKind, "table" | "key">,
  parts: readonly string[],
): RowWrite {
  return { table, values: { [key.column]: key.of(...parts) }, deleted: true };
}

/**
 * A query for the revocations of hosts, which returns `credential, atMs, origin`. The credential is the record's id
 * without its prefix, and the origin identifies the agent that wrote the record. Commands also send the query to agents
 * of earlier releases.
 */
export const HOST_REVOCATIONS = `SELECT substr(id, ${ACCESS_RECORDS.revocation.key.of("").length + 1}), json_extract(hash, '$.at'), origin
  FROM ${rowsTable(RECORD_TABLES.tokens)} JOIN _patina_origins ON idx = _patina_origin
  WHERE id GLOB '${ACCESS_RECORDS.revocation.key.of("host:*")}' AND json_valid(hash)`;
