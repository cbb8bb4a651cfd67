/**
 * Reads which apps the region has, and their classes, for the publisher and the API. The source is the SQL view
 * `app_placement`. If the schema has no such view, an equivalent query is derived from its tables.
 */
import { AppError, type Hlc, type SqlValue } from "@patina/base";
import {
  parseSchema,
  PLACEMENT_VIEW,
  quoteName,
  type ReplicatedDatabase,
  sqlError,
  unpublishedTablesWarning,
} from "@patina/database";
import { hasMovedLately } from "../moves/notes.ts";

/** A name that SQLite may store as an integer, such as `42` but not `042`. Up to 18 digits always fit into 64 bits. */
const INTEGER_NAME = /^(0|[1-9]\d{0,17})$/;
/** The `definitionVersion` of a schema that defines no apps. */
const DEFINES_NO_APPS = 0;

export type PlacementClass = "serving" | "standby";

export interface AppPlacement {
  readonly app: string;
  readonly class: PlacementClass;
}

/** Returns the app's class from the last successful read, or undefined if no read has succeeded. */
type LastClass = (app: string) => PlacementClass | undefined;

/** Reads apps from the view. A user-defined view may fail on an app's rows, and that app then keeps its last class. */
export class AppReader {
  readonly #database: ReplicatedDatabase;
  readonly #lastClass: LastClass;
  readonly #viewDefinition: ViewDefinition;
  /** Caches `#viewSql` for the current schema, because it is needed for every changed app. */
  #cachedViewSql: { readonly schema: string; readonly source: string | undefined } | undefined;

  constructor(database: ReplicatedDatabase, lastClass: LastClass = () => undefined) {
    this.#database = database;
    this.#lastClass = lastClass;
    this.#viewDefinition = new ViewDefinition(database);
  }

  /**
   * The view's name or the derived query, for use in a FROM clause. Undefined while the schema has neither a view nor
   * machine tables. Interpolating undefined is harmless, because `#readView` then skips the query and returns no rows.
   */
  get #viewSql(): string | undefined {
    const schema = this.#database.schemas.sql;
    if (this.#cachedViewSql?.schema !== schema) {
      const sql = "SELECT 1 FROM sqlite_schema WHERE type = 'view' AND lower(name) = ?";
      const hasOwnView = this.#database.read(sql, [PLACEMENT_VIEW]).length > 0;
      const derived = derivedView(this.#database);
      this.#cachedViewSql = { schema, source: hasOwnView ? PLACEMENT_VIEW : derived && `(${derived})` };
    }
    return this.#cachedViewSql.source;
  }

  /** Explains why the schema prevents the region from publishing any app. Undefined if the schema is fine. */
  get schemaFault(): string | undefined {
    if (this.#database.apps.tables().length === 0)
      return `this region publishes no apps, because no table of its schema has the comment \`-- @app COLUMN\`: add it with \`patina schema apply FILE --region ${this.#database.cluster.name}\``;
    if (this.#readView(`SELECT app, class FROM ${this.#viewSql} LIMIT 0`) !== "unreadable") return undefined;
    return `this region publishes no apps, because the view ${PLACEMENT_VIEW} does not give the columns app and class: correct or remove it with \`patina schema apply FILE --region ${this.#database.cluster.name}\``;
  }

  /** Returns a warning if the schema's own view ignores a table whose machines have addresses. */
  unpublishedTablesWarning(addressColumn: string): string | undefined {
    const { schemas, cluster } = this.#database;
    return unpublishedTablesWarning(parseSchema(schemas.sql), { region: cluster.name, addressColumn });
  }

  get allAppsQuery(): string {
    return `SELECT app, class FROM ${this.#viewSql} ORDER BY app`;
  }

  /** The version of the view's definition, or undefined if this agent must not publish. */
  get definitionVersion(): number | undefined {
    const { version } = this.#viewDefinition;
    if (version !== undefined) return version;
    // There is no version, so this agent's schema defines no apps. That has two possible causes:
    // - The whole cluster has this schema. The publisher must still send heartbeats, or `patina status` would not find
    //   the region.
    // - This agent has not adopted the cluster's schema. If this agent published, it would withdraw the apps that the
    //   other agents have.
    const hasClusterSchema = this.#database.schemas.migrationError === undefined;
    return hasClusterSchema ? DEFINES_NO_APPS : undefined;
  }

  /** Lists every app that appears in a row, even if the view omits it. */
  allNames(): string[] {
    return distinctNames(this.nameQueries().flatMap((sql) => this.#database.read(sql)));
  }

  /** Like `allNames`, but gives up if a table has more apps. Counting them in the view would cost much more. */
  namesIfAtMost(count: number): string[] | undefined {
    const byTable = this.nameQueries().map((sql) => this.#database.read(`${sql} LIMIT ${count + 1}`));
    return byTable.some((rows) => rows.length > count) ? undefined : distinctNames(byTable.flat());
  }

  nameQueries(): string[] {
    return this.#database.apps.tables().map((table) => {
      const column = quoteName(this.#database.apps.appColumn(table) ?? "app");
      return `SELECT DISTINCT ${column} FROM ${quoteName(table)} WHERE ${column} IS NOT NULL`;
    });
  }

  hasMoreAppsThan(count: number): boolean {
    const beyond = this.#readView(`SELECT 1 FROM ${this.#viewSql} LIMIT 1 OFFSET ?`, [BigInt(count)]);
    return beyond !== "unreadable" && beyond.length > 0;
  }

  /** Lists all apps with their classes. If the view fails, lists only the apps that have a last known class. */
  apps(): AppPlacement[] {
    const rows = this.#readView(this.allAppsQuery);
    if (rows !== "unreadable") return rows.map(placementOf);
    return this.allNames().flatMap((app) => {
      const last = this.#lastClass(app);
      return last === undefined ? [] : { app, class: last };
    });
  }

  /**
   * Returns the app with its class. An absent app gives undefined, or `standby` if one of its machines has recently
   * moved. Throws `not-ready` if the view fails on the app's rows, and no earlier class is known.
   */
  app(app: string): AppPlacement | undefined {
    const currentClass = this.classOf(app);
    // If the app's last machine has just moved to fra, keep reporting the app for a while. Until fra's update reaches
    // the subscribers, they learn from this region where the machine went.
    if (currentClass === undefined) return hasMovedLately(this.#database, app) ? { app, class: "standby" } : undefined;
    const usableClass = currentClass === "unreadable" ? this.#lastClass(app) : currentClass;
    if (usableClass !== undefined) return { app, class: usableClass };
    throw new AppError("not-ready", `${PLACEMENT_VIEW} fails on the rows of app ${app}`, {
      hint: "Correct that row, or the view.",
    });
  }

  /** Returns undefined if the app is absent, and `unreadable` if the view fails on its rows. */
  classOf(app: string): PlacementClass | "unreadable" | undefined {
    const readClass = (name: SqlValue) =>
      this.#readView(`SELECT class FROM ${this.#viewSql} WHERE app = ? LIMIT 1`, [name]);
    const asText = readClass(app);
    // The app `42` may be stored as an integer. If the view is a UNION, SQLite does not match the text '42' with that
    // integer, so retry with the number.
    const isAbsentAsText = asText !== "unreadable" && asText.length === 0;
    const rows = isAbsentAsText && INTEGER_NAME.test(app) ? readClass(BigInt(app)) : asText;
    if (rows === "unreadable") return rows;
    const [row] = rows;
    return row === undefined ? undefined : classFrom(row[0]);
  }

  #readView(sql: string, params: SqlValue[] = []): SqlValue[][] | "unreadable" {
    if (this.#viewSql === undefined) return [];
    try {
      return this.#database.read(sql, params);
    } catch (thrown) {
      if (sqlError(thrown).code !== "sql-error") throw thrown;
      return "unreadable";
    }
  }

  /**
   * The latest timestamp of the app's rows, including deleted rows. Agents with the same data compute the same value.
   */
  highWater(app: string): Hlc {
    let high = 0n;
    for (const table of this.#database.apps.tables()) {
      const stamp = this.#database.apps.latestTimestamp(table, app);
      if (stamp > high) high = stamp;
    }
    return high;
  }
}

export function placementOf([app, cls]: readonly SqlValue[]): AppPlacement {
  return { app: String(app), class: classFrom(cls) };
}

function distinctNames(rows: readonly SqlValue[][]): string[] {
  return [...new Set(rows.map(([app]) => String(app)))];
}

function classFrom(value: SqlValue | undefined): PlacementClass {
  return value === "serving" ? "serving" : "standby";
}

/**
 * Returns a query that works like the default schema's view, over all machine tables. Undefined if the schema has no
 * machine table.
 */
function derivedView(database: Pick<ReplicatedDatabase, "apps" | "columns">): string | undefined {
  const tables = database.apps.machineTables();
  if (tables.length === 0) return undefined;
  const has = (table: string, column: string): boolean =>
    database.columns(table).some((name) => name.toLowerCase() === column);
  const withState = tables.filter((table) => has(table, "state"));
  const rows = tables.map((table) => {
    const app = quoteName(database.apps.appColumn(table) ?? "app");
    // Rows without a `state` column normally count as started. But if other tables have states and this one has no
    // addresses either, it holds things such as volumes, which must not attract traffic.
    const assumed = withState.length === 0 || has(table, "address") ? "'started'" : "'stopped'";
    const state = withState.includes(table) ? "state" : assumed;
    return `SELECT ${app} AS app, ${state} IS 'started' AS serves FROM ${quoteName(table)}
      WHERE ${app} IS NOT NULL AND ${state} IS NOT 'destroyed'`;
  });
  return `SELECT app, iif(max(serves), 'serving', 'standby') AS class FROM (${rows.join(" UNION ALL ")}) GROUP BY app`;
}

/** Patina exposes each replicated table as a view over a `_patina_rows_` table. This pattern recognises those views. */
const TABLE_VIEW = /_patina_rows_/;
const WORDS = /[\p{L}_][\p{L}\p{N}_$]*/gu;
/** An asterisk that stands for columns, unlike the one in `count(*)`. */
const ALL_COLUMNS = /(?<!\(\s*)\*/;

/**
 * Detects schema changes that can affect the view. After such a change the publisher re-examines every app, which takes
 * seconds in a large region, so unrelated changes such as an unused new column must not count. The fingerprint
 * therefore covers only the SQL and the columns that the view depends on.
 */
class ViewDefinition {
  readonly #database: ReplicatedDatabase;
  #schemaVersion: SqlValue | undefined;
  /**
   * The schema's source. A comment such as `-- @app` can change the derived view without changing SQLite's schema
   * version.
   */
  #schemaSql: string | undefined;
  #fingerprint: string | undefined;
  #version = 0;

  constructor(database: ReplicatedDatabase) {
    this.#database = database;
  }

  /**
   * A counter that increases when the view changes, or any view, table or column that it refers to. Undefined if there
   * is no view.
   */
  get version(): number | undefined {
    this.#refreshIfSchemaChanged();
    return this.#fingerprint === undefined ? undefined : this.#version;
  }

  #refreshIfSchemaChanged(): void {
    const [[schemaVersion] = []] = this.#database.read("PRAGMA schema_version");
    const { sql } = this.#database.schemas;
    if (schemaVersion === this.#schemaVersion && sql === this.#schemaSql) return;
    this.#schemaSql = sql;
    this.#schemaVersion = schemaVersion;
    const fingerprint = this.#rescanDependencies();
    if (fingerprint !== this.#fingerprint) this.#version++;
    this.#fingerprint = fingerprint;
  }

  /** Returns the fingerprint, or undefined if there is no view. */
  #rescanDependencies(): string | undefined {
    const views = new Map(
      this.#database
        .read("SELECT lower(name), sql FROM sqlite_schema WHERE type = 'view'")
        .map(([name, sql]) => [String(name), String(sql)]),
    );
    const placement = views.get(PLACEMENT_VIEW) ?? derivedView(this.#database);
    if (placement === undefined) return undefined;
    views.set(PLACEMENT_VIEW, placement);
    const tables = new Set<string>();
    const texts: string[] = [];
    const words = new Set([PLACEMENT_VIEW]);
    // The set grows during the loop, so the loop also visits every view that a visited view mentions.
    for (const word of words) {
      const sql = views.get(word);
      if (sql === undefined) continue;
      if (TABLE_VIEW.test(sql)) {
        tables.add(word);
        continue;
      }
      texts.push(sql);
      for (const [found] of sql.matchAll(WORDS)) words.add(found.toLowerCase());
    }
    const usesAllColumns = texts.some((sql) => ALL_COLUMNS.test(sql));
    return [...texts, ...this.#describeUsedColumns(tables, words, usesAllColumns)].join("\n");
  }

  /** The SQL is not parsed, so a column counts as used if its name is among the `words` of the visited views. */
  #describeUsedColumns(tables: ReadonlySet<string>, words: ReadonlySet<string>, usesAllColumns: boolean): string[] {
    return [...tables].sort().flatMap((table) => {
      const allColumns = this.#database.read(`PRAGMA table_xinfo(${quoteName(table)})`);
      const used = allColumns.filter(([, name]) => usesAllColumns || words.has(String(name).toLowerCase()));
      // Leave out each column's first field, its position, which does not affect the view.
      return used.map(([, ...facts]) => `${table}.${facts.map(String).join(" ")}`);
    });
  }
}
