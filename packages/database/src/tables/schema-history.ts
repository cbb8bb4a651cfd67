/**
 * Reads and writes the history of the cluster's schema. Each version of the schema is a row of a replicated table,
 * and all members adopt the latest one. If two members apply the same version number at once, they write the same row,
 * so the later write wins everywhere and the other member can see that it lost.
 *
 * Each version also lists the dropped tables and columns, whose data must be erased. Because a concurrent version could
 * overwrite that list, a drop is usually also saved in a separate row, called a record.
 */
import type { Hlc, NodeId, RowWrite } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { readMeta } from "./layout.js";
import { parseSystemTable } from "./schema.js";
import type { TableSchema } from "./table-schema.js";
import { readHistoryRows } from "./history-rows.js";
import { type DropEvent, eventInRecord, eventsInVersions } from "./drop-events.js";

/** A system table, which users cannot write to. */
export const SCHEMAS_TABLE: TableSchema = parseSystemTable(
  `CREATE TABLE _patina_schemas (
      version INTEGER NOT NULL PRIMARY KEY,
      sql TEXT NOT NULL DEFAULT '',
      author TEXT NOT NULL DEFAULT '',
      dropped TEXT NOT NULL DEFAULT '')`,
);

export const SCHEMAS_TABLE_NAME = SCHEMAS_TABLE.name;

export interface SchemaVersion {
  readonly version: number;
  readonly sql: string;
  /** The node where it was applied. */
  readonly author: NodeId;
  /** Tables and `table.column`s whose hidden data is to be erased. */
  readonly dropped: readonly string[];
}

/** Every version, the latest first. Empty if no schema was ever applied. */
export function schemaHistory(db: Database): SchemaVersion[] {
  const { versions } = readHistoryRows(db, SCHEMAS_TABLE_NAME);
  return versions
    .map(({ version, sql, author, listed }) => ({ version, sql, author, dropped: [...listed.keys()] }))
    .reverse();
}

/** The dropped names in the latest version, and whether the drop of each has a record. */
export function listedNames(db: Database): ReadonlyMap<string, boolean> {
  const latest = readHistoryRows(db, SCHEMAS_TABLE_NAME).versions.at(-1);
  return latest?.listed ?? new Map();
}

/** The latest drop of a table or column. The name may have been reused since. */
export interface Drop {
  /** A table, or `table.column`. */
  readonly name: string;
  /** The timestamp of the drop. Older data is erased, however late it arrives. */
  readonly before: Hlc;
  /**
   * Values from before this timestamp are hidden. If a column is dropped at 10:00 and added again at 10:05, this is
   * 10:05, because a member that had not received the drop may have written old values in between. If the column was
   * never added again, this equals `before`.
   */
  readonly shownFrom: Hlc;
  /** Whether the latest version still lists the name as dropped. It does not once a schema reuses the name. */
  readonly isDropped: boolean;
}

export interface Drops {
  readonly names: readonly Drop[];
  /**
   * Whether this member's tables already follow the latest version. Only then does a table or column with a dropped
   * name prove that the name was reused.
   */
  readonly isAdopted: boolean;
}

/** Works out the latest drop of each name, from both the separate records and the lists in the schema versions. */
export function readDrops(db: Database): Drops {
  const { versions, records } = readHistoryRows(db, SCHEMAS_TABLE_NAME);
  const latest = versions.at(-1);
  const events = [...records.map(eventInRecord), ...eventsInVersions(versions)];
  const latestDropTimes = new Map<string, Hlc>();
  for (const { kind, name, hlc } of events) {
    if (kind === "dropped" && hlc > (latestDropTimes.get(name) ?? 0n)) latestDropTimes.set(name, hlc);
  }
  const names = [...latestDropTimes].map(([name, droppedAt]): Drop => {
    const shownFrom = firstAdditionAfter(events, name, droppedAt) ?? droppedAt;
    return { name, before: droppedAt, shownFrom, isDropped: latest?.listed.has(name) === true };
  });
  return { names, isAdopted: readMeta(db, "schema") === latest?.sql };
}

function firstAdditionAfter(events: readonly DropEvent[], name: string, droppedAt: Hlc): Hlc | undefined {
  const additions = events.filter((event) => event.kind === "added" && event.name === name);
  const laterTimes = additions.map(({ hlc }) => hlc).filter((hlc) => hlc > droppedAt);
  if (laterTimes.length === 0) return undefined;
  return laterTimes.reduce((earliest, hlc) => (hlc < earliest ? hlc : earliest));
}

/** The write that applies a version. It fails if this member has a version with that number already. */
export function schemaWrite({ version, sql, author, dropped }: SchemaVersion): RowWrite {
  const values = { version: BigInt(version), sql, author, dropped: dropped.join(",") };
  return { table: SCHEMAS_TABLE.name, values, condition: { kind: "absent" } };
}
