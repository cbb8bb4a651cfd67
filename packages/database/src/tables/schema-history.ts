/**
 * The versions of the cluster's schema: rows of a replicated table, which all members adopt. If two members apply the
 * same version number, they write the same row. The greater stamp wins everywhere, and the loser's member sees it.
 */
import { AppError, type Hlc, must, type NodeId, type RowWrite } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { CLOCK_COLUMNS, readMeta, rowsTable } from "./layout.js";
import { parseSchema, type Schema, type TableSchema } from "./schema.js";
import { assertAdditive, assertUsable, planSchema, type SchemaPlan } from "./schema-plan.js";
import { assertChangeSize, assertSchemaSize } from "./schema-limits.js";
import type { HiddenName } from "./hidden.js";
import { quoteName } from "../sql/tokens.js";

/** Only the engine writes these rows. Users may not name the table. */
export const SCHEMAS_TABLE: TableSchema = must(
  parseSchema(
    `CREATE TABLE _patina_schemas (
      version INTEGER NOT NULL PRIMARY KEY,
      sql TEXT NOT NULL DEFAULT '',
      author TEXT NOT NULL DEFAULT '',
      dropped TEXT NOT NULL DEFAULT '')`,
    true,
  ).tables[0],
  "a table",
);

export const SCHEMAS_TABLE_NAME = SCHEMAS_TABLE.name;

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
  /** The dropped names, and whether the drop of each has a record. The row lists such a name twice. */
  readonly listed: ReadonlyMap<string, boolean>;
  readonly hlc: Hlc;
}

/** Every row of the table, the oldest version first. */
function storedVersions(db: Database): StoredVersion[] {
  if (db.prepare("SELECT 1 FROM sqlite_schema WHERE name = ?").get(rowsTable(SCHEMAS_TABLE.name)) === undefined)
    return [];
  const rows = db.prepare(VERSIONS).raw().safeIntegers(true).all();
  return (rows as [bigint, string, string, string, Hlc][]).map(([version, sql, author, dropped, hlc]) => {
    const names = dropped === "" ? [] : dropped.split(",");
    const listed = new Map(names.map((name, i) => [name, names.indexOf(name) < i]));
    return { version: Number(version), sql, author, listed, hlc };
  });
}

/** The dropped names in the latest version, and whether the drop of each has a record. */
export function listedNames(db: Database): ReadonlyMap<string, boolean> {
  const latest = storedVersions(db).at(-1);
  return latest !== undefined && latest.version > 0 ? latest.listed : new Map();
}

/** The drop of a name, which may be in use again. */
export interface Drop {
  /** A table, or `table.column`. */
  readonly name: string;
  /** The stamp of the drop. Older data is erased, whenever it arrives. */
  readonly before: Hlc;
  /**
   * For a column, the stamp of its first return after the drop, or of the drop if it never returned. Rows stamped
   * between the two may hold older values, because their writers did not know of the drop yet. Such values are not
   * shown.
   */
  readonly shownFrom: Hlc;
  /** The latest version lists the name as dropped, so no schema uses it. */
  readonly isDropped: boolean;
}

export interface Drops {
  readonly names: readonly Drop[];
  /** Whether this member has the latest schema. If so, the cluster uses every name that is shown here. */
  readonly isAdopted: boolean;
}

export function readDrops(db: Database): Drops {
  const stored = storedVersions(db);
  const versions = stored.filter(({ version }) => version > 0);
  const latest = versions.at(-1);
  const events = [...stored.filter(({ version }) => version < 0).map(readRecord), ...eventsIn(versions)];
  const before = new Map<string, Hlc>();
  for (const { kind, name, hlc } of events) {
    if (kind === "dropped" && hlc > (before.get(name) ?? 0n)) before.set(name, hlc);
  }
  const names = [...before].map(([name, drop]): Drop => {
    const returns = events.filter((it) => it.kind === "added" && it.name === name && it.hlc > drop);
    const shownFrom = returns.reduce((first, { hlc }) => (hlc < first ? hlc : first), returns[0]?.hlc ?? drop);
    return { name, before: drop, shownFrom, isDropped: latest?.listed.has(name) === true };
  });
  return { names, isAdopted: readMeta(db, "schema") === latest?.sql };
}

export type RecordKind = "dropped" | "added";

/** The text of a record. It has the version, so that a second drop of a name is a different text. */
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
 * Drops and returns according to the versions. In releases without records, a name is dropped by the first version that
 * lists it, and its data is erased again with the first version that no longer does. If the drop has a record, the
 * first later version that uses the name shows it again.
 */
function eventsIn(versions: readonly StoredVersion[]): Event[] {
  const events: Event[] = [];
  const dropped = new Map<string, { readonly since: Hlc; readonly hasRecord: boolean }>();
  for (const { listed, sql, hlc } of versions) {
    for (const [name, { hasRecord }] of dropped) {
      const isBack = !listed.has(name) && (!hasRecord || sql.includes(name.slice(name.indexOf(".") + 1)));
      if (!isBack) continue;
      events.push({ kind: hasRecord ? "added" : "dropped", name, hlc });
      dropped.delete(name);
    }
    for (const [name, isTwice] of listed) {
      const known = dropped.get(name);
      dropped.set(name, { since: known?.since ?? hlc, hasRecord: isTwice || known?.hasRecord === true });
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
  const isChanged = plan.adds.length + plan.removes.length > 0 || history.length === 0;
  const version = (history[0]?.version ?? 0) + 1;
  const names = namesIn(wanted);
  const dropped = (history[0]?.dropped ?? []).filter((name) => !names.has(name)); // A name that is used again is no longer dropped.
  return { plan, next: isChanged ? { version, sql, author, dropped } : undefined };
}

/**
 * The version that erases hidden data. A name that was dropped before is listed twice, since it may have new data.
 * Throws `bad-request` for a name that is not hidden, or cannot be dropped.
 */
export function dropVersion(
  history: readonly SchemaVersion[],
  names: readonly string[],
  hidden: readonly HiddenName[],
  author: NodeId,
): SchemaVersion {
  const [latest] = history;
  const stray = names.find((wanted) => !hidden.some(({ name }) => name === wanted));
  if (latest === undefined || names.length === 0 || stray !== undefined) {
    throw new AppError("bad-request", `${stray ?? "nothing"} is not hidden, so it cannot be dropped`, {
      hint: `Apply a schema without it first, with --ignore. Hidden are: ${hidden.map(({ name }) => name).join(", ") || "none"}.`,
    });
  }
  const odd = hidden.find(({ name, isDroppable }) => !isDroppable && names.includes(name));
  if (odd !== undefined) {
    throw new AppError("bad-request", `${odd.name} cannot be dropped: a name in it has a comma or a point`, {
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
