/**
 * Lists every kind of record in Patina's system tables, such as members, drains and tokens. A restore looks up each
 * row's kind here, to decide whether the row is restored from the checkpoint, keeps its current value, or is deleted.
 */
import { ACCESS_RECORDS } from "./access-records.ts";
import { MEMBER_RECORDS, NAME_RECORDS, ORDER_RECORDS, OTHER_RECORDS } from "./cluster-records.ts";
import type { RecordKind } from "./kind.ts";

export const RECORD_KINDS: Readonly<Record<string, RecordKind>> = {
  ...MEMBER_RECORDS,
  ...NAME_RECORDS,
  ...ORDER_RECORDS,
  ...OTHER_RECORDS,
  ...ACCESS_RECORDS,
};

/** Finds a row's kind from its table and key. Returns undefined for a kind that only a later release knows. */
export function recordKindOf(table: string, key: string): RecordKind | undefined {
  return Object.values(RECORD_KINDS).find((kind) => kind.table === table && kind.key.partsIn(key) !== undefined);
}
