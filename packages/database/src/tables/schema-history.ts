/**
 * Reads and writes the history of the cluster's schema. Each schema version is a row of a replicated table, and all
 * members adopt the latest version. If two members apply version 5 at once, they write the same row. The later write
 * wins everywhere, and the other member can see that its write lost.
 *
 * Each version also lists the dropped tables and columns, whose data must be erased. A losing write loses its list too,
 * so this release also saves each drop in a separate row, called a record.
 */
import type { Hlc, NodeId, RowWrite } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { readMeta } from "./layout.ts";
import { parseSystemTable } from "./schema.ts";
import type { TableSchema } from "./table-schema.ts";
import { readHistoryRows } from "./history-rows.ts";
import { type DropEvent, eventInRecord, eventsInVersions } from "./drop-events.ts";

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
  /** The node that applied this version. */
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

/** Maps each name that the latest version lists as dropped to whether the drop has a record. */
export function namesListedAsDropped(db: Database): ReadonlyMap<string, boolean> {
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
   * When the column was added again, or the time of the drop if it never was. Older values are hidden.
   *
   * Suppose that a column is dropped at 10:00 and added again at 10:05. A member that has not heard of the drop may
   * write the old column at 10:02. That value must not appear in the new column.
   */
  readonly shownFrom: Hlc;
  /** Whether the latest version still lists the name as dropped. A version that reuses the name stops listing it. */
  readonly isDropped: boolean;
}

export interface Drops {
  readonly names: readonly Drop[];
  /**
   * Whether this member has migrated to the latest version. Until then, a local table or column with a dropped name may
   * be the old one. Afterwards, it must be a new one that reuses the name.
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
