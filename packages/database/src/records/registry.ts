/** Every kind of the engine's own records. A restore takes each row's fate from here. */
import { ACCESS_RECORDS } from "./access-records.js";
import { MEMBER_RECORDS, NAME_RECORDS, ORDER_RECORDS, OTHER_RECORDS } from "./cluster-records.js";
import type { RecordKind } from "./kind.js";

export const RECORD_KINDS: Readonly<Record<string, RecordKind>> = {
  ...MEMBER_RECORDS,
  ...NAME_RECORDS,
  ...ORDER_RECORDS,
  ...OTHER_RECORDS,
  ...ACCESS_RECORDS,
};

/** Undefined for a row that a later release has written. */
export function recordKindOf(table: string, key: string): RecordKind | undefined {
  return Object.values(RECORD_KINDS).find((kind) => kind.table === table && kind.key.partsIn(key) !== undefined);
}
