/**
 * Reads the history of the cluster's schema, and builds its next version. Each version is a row of a replicated table,
 * and all members adopt the latest one. If two members apply the same version number at once, they write the same row,
 * so the later write wins everywhere and the other member can see that it lost.
 *
 * The history also tells which tables and columns were dropped and when, which decides what data must be erased.
 */
import { AppError, type Hlc, must, type NodeId, type RowWrite } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { CLOCK_COLUMNS, readMeta, rowsTable } from "./layout.js";
import { parseSchema, type Schema, type TableSchema } from "./schema.js";
import { assertAdditive, assertUsable, planSchema, type SchemaPlan } from "./schema-plan.js";
import { assertChangeSize, assertSchemaSize } from "./schema-limits.js";
import type { HiddenName } from "./hidden.js";
import { quoteName } from "../sql/tokens.js";

/** A system table, which users cannot write to. */
export const SCHEMAS_TABLE: TableSchema = must(
  parseSchema(
    `CREATE TABLE _patina_schemas (
      version INTEGER NOT NULL PRIMARY KEY,
      sql TEXT NOT NULL DEFAULT '',
      author TEXT NOT NULL DEFAULT '',
      dropped TEXT NOT NULL DEFAULT '')`,
    true, // Allows the reserved name.
  ).tables[0],
  "a table",
);

export const SCHEMAS_TABLE_NAME = SCHEMAS_TABLE.name;

/** Selects all rows, each with its timestamp (`CLOCK_COLUMNS[1]`). */
const VERSIONS = `SELECT version, sql, author, dropped, ${CLOCK_COLUMNS[1]} FROM ${quoteName(rowsTable(SCHEMAS_TABLE.name))} ORDER BY version`;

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
  return storedVersions(db)
    .filter(({ version }) => version > 0)
    .map(({ version, sql, author, listed }) => ({ version, sql, author, dropped: [...listed.keys()] }))
    .reverse();
}

/**
 * A row of the table: a schema version or, with a number below zero, the record of a drop or an addition
 * (`drop-records.ts`).
 */
interface StoredVersion extends Omit<SchemaVersion, "dropped"> {
  /**
   * Maps each dropped name to whether its drop has a separate record, which the row encodes by listing the name twice.
   */
  readonly listed: ReadonlyMap<string, boolean>;
  readonly hlc: Hlc;
}

/** Every row of the table, the oldest version first. */
function storedVersions(db: Database): StoredVersion[] {
  // A new file has no schema table yet.
  if (db.prepare("SELECT 1 FROM sqlite_schema WHERE name = ?").get(rowsTable(SCHEMAS_TABLE.name)) === undefined)
    return [];
  const rows = db.prepare(VERSIONS).raw().safeIntegers(true).all();
  return (rows as [bigint, string, string, string, Hlc][]).map(([version, sql, author, dropped, hlc]) => {
    const names = dropped === "" ? [] : dropped.split(",");
    // A name's second occurrence overwrites the entry of its first with `true`.
    const listed = new Map(names.map((name, i) => [name, names.indexOf(name) < i]));
    return { version: Number(version), sql, author, listed, hlc };
  });
}

/** The dropped names in the latest version, and whether the drop of each has a record. */
export function listedNames(db: Database): ReadonlyMap<string, boolean> {
  const latest = storedVersions(db).at(-1);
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
  const stored = storedVersions(db);
  const versions = stored.filter(({ version }) => version > 0);
  const latest = versions.at(-1);
  const events = [...stored.filter(({ version }) => version < 0).map(readRecord), ...eventsIn(versions)];
  const latestDropTimes = new Map<string, Hlc>();
  for (const { kind, name, hlc } of events) {
    if (kind === "dropped" && hlc > (latestDropTimes.get(name) ?? 0n)) latestDropTimes.set(name, hlc);
  }
  const names = [...latestDropTimes].map(([name, droppedAt]): Drop => {
    const laterAdditions = events.filter((it) => it.kind === "added" && it.name === name && it.hlc > droppedAt);
    const shownFrom = laterAdditions.reduce(
      (first, { hlc }) => (hlc < first ? hlc : first),
      laterAdditions[0]?.hlc ?? droppedAt,
    );
    return { name, before: droppedAt, shownFrom, isDropped: latest?.listed.has(name) === true };
  });
  return { names, isAdopted: readMeta(db, "schema") === latest?.sql };
}

export type RecordKind = "dropped" | "added";

/** Builds a record's text. It includes the version, so that a second drop of the same name changes the row. */
export function recordText(kind: RecordKind, version: number, name: string): string {
  return `${kind} ${version} ${name}`;
}

interface Event {
  readonly kind: RecordKind;
  readonly name: string;
  readonly hlc: Hlc;
}

function readRecord({ sql, hlc }: StoredVersion): Event {
  const [kind, , ...name] = sql.split(" ");
  return { kind: kind === "dropped" ? "dropped" : "added", name: name.join(" "), hlc };
}

/**
 * Derives drops and additions from the lists of dropped names in the schema versions.
 *
 * A drop without a record comes from an earlier release. It takes effect with the first version that lists the name,
 * and the data is erased again with the first version that no longer lists it. If the drop has a record, the first
 * later version that uses the name counts as adding it again.
 */
function eventsIn(versions: readonly StoredVersion[]): Event[] {
  const events: Event[] = [];
  // The names that are dropped as of the version being examined, with the time at which each was first listed.
  const dropped = new Map<string, { readonly since: Hlc; readonly hasRecord: boolean }>();
  for (const { listed, sql, hlc } of versions) {
    for (const [name, { hasRecord }] of dropped) {
      // A text search for the table's or the column's own name stands in for parsing the schema.
      const unqualifiedName = name.slice(name.indexOf(".") + 1);
      const isBack = !listed.has(name) && (!hasRecord || sql.includes(unqualifiedName));
      if (!isBack) continue;
      events.push({ kind: hasRecord ? "added" : "dropped", name, hlc });
      dropped.delete(name);
    }
    for (const [name, isListedWithRecord] of listed) {
      const earlierEntry = dropped.get(name);
      dropped.set(name, {
        since: earlierEntry?.since ?? hlc,
        hasRecord: isListedWithRecord || earlierEntry?.hasRecord === true,
      });
    }
  }
  for (const [name, { since, hasRecord }] of dropped) {
    if (!hasRecord) events.push({ kind: "dropped", name, hlc: since });
  }
  return events;
}

/** The write that applies a version. It fails if this member has a version with that number already. */
export function schemaWrite({ version, sql, author, dropped }: SchemaVersion): RowWrite {
  const values = { version: BigInt(version), sql, author, dropped: dropped.join(",") };
  return { table: SCHEMAS_TABLE.name, values, condition: { kind: "absent" } };
}

/**
 * The next version with this schema; `next` is undefined if it changes nothing. Throws `schema-invalid`,
 * `schema-destructive`, or `bad-request` for an `ignored` name that the schema does not remove.
 */
export function nextVersion(
  current: Schema,
  history: readonly SchemaVersion[],
  { sql, author, ignored }: { readonly sql: string; readonly author: NodeId; readonly ignored: readonly string[] },
): { readonly plan: SchemaPlan; readonly next: SchemaVersion | undefined } {
  assertSchemaSize(sql, current);
  const wanted = parseSchema(sql);
  assertUsable(wanted);
  const plan = planSchema(current, wanted);
  assertAdditive(plan, ignored);
  assertChangeSize(plan, wanted);
  // The first schema to be applied always becomes a version, even if it equals the schema files.
  const isChanged = plan.adds.length + plan.removes.length > 0 || history.length === 0;
  const version = (history[0]?.version ?? 0) + 1;
  const names = namesIn(wanted);
  // A name that is used again is no longer dropped.
  const dropped = (history[0]?.dropped ?? []).filter((name) => !names.has(name));
  return { plan, next: isChanged ? { version, sql, author, dropped } : undefined };
}

/**
 * Builds the schema version that erases hidden tables and columns. A name that was dropped before is listed again,
 * because it may have new data. Throws `bad-request` for a name that is not hidden, or cannot be dropped.
 */
export function dropVersion(
  history: readonly SchemaVersion[],
  names: readonly string[],
  hidden: readonly HiddenName[],
  author: NodeId,
): SchemaVersion {
  const [latest] = history;
  const notHidden = names.find((wanted) => !hidden.some(({ name }) => name === wanted));
  if (latest === undefined || names.length === 0 || notHidden !== undefined) {
    throw new AppError("bad-request", `${notHidden ?? "nothing"} is not hidden, so it cannot be dropped`, {
      hint: `Apply a schema without it first, with --ignore. Hidden are: ${hidden.map(({ name }) => name).join(", ") || "none"}.`,
    });
  }
  const undroppable = hidden.find(({ name, isDroppable }) => !isDroppable && names.includes(name));
  if (undroppable !== undefined) {
    throw new AppError("bad-request", `${undroppable.name} cannot be dropped: a name in it has a comma or a point`, {
      hint: "Leave it hidden: it only takes disk space.",
    });
  }
  const dropped = [...latest.dropped, ...new Set(names)];
  return { version: latest.version + 1, sql: latest.sql, author, dropped };
}

/** All tables and `table.column`s. */
export function namesIn({ tables }: Schema): Set<string> {
  return new Set(tables.flatMap(({ name, columns }) => [name, ...columns.map((column) => `${name}.${column.name}`)]));
}
