/**
 * Detects schema changes that can change the class of an app. The border then examines every app of the region, which takes seconds in
 * a large one. So a column that the view does not use must not count.
 */
import type { SqlValue } from "@patina/base";
import { quoteName, type SqliteStore } from "@patina/database";
import { PLACEMENT_VIEW } from "../tier.js";
import { derivedView } from "./derived-view.js";

/** The engine shows each table as a view of this kind. */
const SHOWS_TABLE = /_patina_rows_/;
const WORDS = /[\p{L}_][\p{L}\p{N}_$]*/gu;
/** An asterisk that stands for columns, unlike the one in `count(*)`. */
const ALL_COLUMNS = /(?<!\(\s*)\*/;

export class ViewDefinition {
  readonly #store: SqliteStore;
  #schemaVersion: SqlValue | undefined;
  /** A comment can change the derived view, and SQLite knows nothing of that. */
  #schemaSql: string | undefined;
  #text: string | undefined;
  #version = 0;
  #tables: ReadonlySet<string> = new Set();

  constructor(store: SqliteStore) {
    this.#store = store;
  }

  /** Changes with the view, the views and tables that it names, and the columns of those tables that it names. Undefined without it. */
  get version(): number | undefined {
    const [[schemaVersion] = []] = this.#store.read("PRAGMA schema_version");
    const { sql } = this.#store.schemas;
    if (schemaVersion !== this.#schemaVersion || sql !== this.#schemaSql) {
      this.#schemaSql = sql;
      this.#schemaVersion = schemaVersion;
      const text = this.#read();
      if (text !== this.#text) this.#version++;
      this.#text = text;
    }
    return this.#text === undefined ? undefined : this.#version;
  }

  /** True if the view names this table, also through other views. */
  reads(table: string): boolean {
    return this.version !== undefined && this.#tables.has(table.toLowerCase());
  }

  #read(): string | undefined {
    const views = new Map(
      this.#store
        .read("SELECT lower(name), sql FROM sqlite_schema WHERE type = 'view'")
        .map(([name, sql]) => [String(name), String(sql)]),
    );
    const placement = views.get(PLACEMENT_VIEW) ?? derivedView(this.#store);
    if (placement === undefined) return undefined;
    views.set(PLACEMENT_VIEW, placement);
    const tables = new Set<string>();
    const texts: string[] = [];
    const words = new Set([PLACEMENT_VIEW]);
    for (const word of words) {
      const sql = views.get(word);
      if (sql === undefined) continue;
      if (SHOWS_TABLE.test(sql)) {
        tables.add(word);
        continue;
      }
      texts.push(sql);
      for (const [found] of sql.matchAll(WORDS)) words.add(found.toLowerCase());
    }
    this.#tables = tables;
    const usesAll = texts.some((sql) => ALL_COLUMNS.test(sql));
    const columns = [...tables].sort().flatMap((table) => {
      const all = this.#store.read(`PRAGMA table_xinfo(${quoteName(table)})`);
      const used = all.filter(([, name]) => usesAll || words.has(String(name).toLowerCase()));
      return used.map(([, ...facts]) => `${table}.${facts.map(String).join(" ")}`);
    });
    return [...texts, ...columns].join("\n");
  }
}
