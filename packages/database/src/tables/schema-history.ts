/**
 * Reads and writes the history of the cluster's schema. Each version of the schema is a row of a replicated table,
 * and all members adopt the latest one. If two members apply the same version number at once, they write the same row,
 * so the later write wins everywhere and the other member can see that it lost.
 *
 * The history also tells which tables and columns were dropped and when, which decides what data must be erased.
 * Besides the versions, the table holds records: rows with a negative number, each of which notes one drop or addition.
 * A record survives even if the version that came with it loses to another. For example:
 *
 *   version   sql                       dropped
 *   -81723    dropped 7 machines.note                                 the record of a drop
 *   7         CREATE TABLE machines …   machines.note,machines.note   the version that made the drop
 *
 * A version lists a name twice to say that its drop has a record. Earlier releases write no records, and read the
 * repeated name as one drop.
 */
import type { Hlc, NodeId, RowWrite } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { HLC_COLUMN, readMeta, rowsTable } from "./layout.js";
import { parseSystemTable } from "./schema.js";
import type { TableSchema } from "./table-schema.js";
import { quoteName } from "../sql/tokens.js";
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

const ROWS = quoteName(rowsTable(SCHEMAS_TABLE.name));
const VERSIONS = `SELECT version, sql, author, dropped, ${HLC_COLUMN} FROM ${ROWS} ORDER BY version`;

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
  return historyRows(db)
    .filter(({ version }) => version > 0)
    .map(({ version, sql, author, listed }) => ({ version, sql, author, dropped: [...listed.keys()] }))
    .reverse();
}

/**
 * A row of the table: a schema version or, with a number below zero, the record of a drop or an addition
 * (`drop-records.ts`).
 */
interface HistoryRow extends Omit<SchemaVersion, "dropped"> {
  /** Maps each name in the column `dropped` to whether its drop has a record. */
  readonly listed: ReadonlyMap<string, boolean>;
  readonly hlc: Hlc;
}

/** Every row of the table, the oldest version first. */
function historyRows(db: Database): HistoryRow[] {
  // A new file has no schema table yet.
  if (db.prepare("SELECT 1 FROM sqlite_schema WHERE name = ?").get(rowsTable(SCHEMAS_TABLE.name)) === undefined)
    return [];
  const rows = db.prepare(VERSIONS).raw().safeIntegers(true).all();
  return (rows as [bigint, string, string, string, Hlc][]).map(([version, sql, author, dropped, hlc]) => {
    const names = dropped === "" ? [] : dropped.split(",");
    const listed = new Map<string, boolean>();
    for (const name of names) {
      const isRepeated = listed.has(name);
      listed.set(name, isRepeated);
    }
    return { version: Number(version), sql, author, listed, hlc };
  });
}

/** The dropped names in the latest version, and whether the drop of each has a record. */
export function listedNames(db: Database): ReadonlyMap<string, boolean> {
  const latest = historyRows(db).at(-1);
  return latest !== undefined && latest.version > 0 ? latest.listed : new Map();
}

/** The latest drop of a table or column. The name may have been reused since. */
export interface Drop {
  /** A table, or `table.column`. */
  readonly name: string;
  /** The timestamp of the drop. Older data is erased, however late it arrives. */
  readonly before: Hlc;
  /**
   * The timestamp at which the column was first added again after the drop, or that of the drop if it never was. A row
   * written between the two can still carry an old value, because its writer had not yet received the drop. Such values
   * are not shown.
   */
  readonly shownFrom: Hlc;
  /** The latest version lists the name as dropped, so no schema uses it. */
  readonly isDropped: boolean;
}

export interface Drops {
  readonly names: readonly Drop[];
  /** Whether this member has adopted the latest schema. If so, a dropped name that is visible here has been reused. */
  readonly isAdopted: boolean;
}

/** Works out the latest drop of each name, from both the separate records and the lists in the schema versions. */
export function readDrops(db: Database): Drops {
  const stored = historyRows(db);
  const versions = stored.filter(({ version }) => version > 0);
  const latest = versions.at(-1);
  const records = stored.filter(({ version }) => version < 0);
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
