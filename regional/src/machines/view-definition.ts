/**
 * Detects schema changes that can affect the SQL view `app_placement`, which defines the apps that a region publishes.
 * After such a change the publisher re-examines every app, which takes seconds in a large region, so unrelated changes
 * such as an unused new column must not count. The class therefore builds a fingerprint from only the SQL and the
 * columns that the view depends on. If the user's schema lacks the view, a "derived view" is generated from its tables.
 */
import type { SqlValue } from "@patina/base";
import { PLACEMENT_VIEW, quoteName, type ReplicatedDatabase } from "@patina/database";
import { derivedView } from "./derived-view.js";

/** Patina exposes each replicated table as a view over a `_patina_rows_` table. This pattern recognises those views. */
const TABLE_VIEW = /_patina_rows_/;
const WORDS = /[\p{L}_][\p{L}\p{N}_$]*/gu;
/** An asterisk that stands for columns, unlike the one in `count(*)`. */
const ALL_COLUMNS = /(?<!\(\s*)\*/;

export class ViewDefinition {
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
