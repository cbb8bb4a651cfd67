/**
 * Lists the tables, views and indexes of an agent's file, and finds those that a statement uses. An instance describes
 * one version of the schema.
 */
import type { Database } from "@patina/sqlite";
import { foldName, namesIn, type Token, tokenize } from "../sql/tokens.ts";
import { affinityOf } from "../tables/affinity.ts";
import { rowsTable } from "../tables/layout.ts";

/** A row of `sqlite_schema`. `table` is the table of an index. */
export interface SchemaObject {
  readonly type: string;
  readonly name: string;
  readonly table: string;
  readonly sql: string;
}

/** A view that the user has declared, as opposed to one that stands for a table. */
export interface DeclaredView {
  readonly name: string;
  readonly tokens: readonly Token[];
}

export interface FileColumn {
  readonly name: string;
  readonly type: string;
  /** Its position in the primary key, counted from 1, or 0. */
  readonly pk: number;
  /** Not 0 for a generated column. */
  readonly hidden: number;
}

const OBJECTS = `SELECT type, name, tbl_name AS "table", sql FROM main.sqlite_schema
  WHERE sql NOTNULL AND name NOT GLOB 'sqlite_*'`;

export class FileSchema {
  readonly #db: Database;
  /** By case-folded name. */
  readonly #objects: ReadonlyMap<string, SchemaObject>;
  /** The text of all declared views. */
  readonly viewsSql: string;

  constructor(db: Database) {
    this.#db = db;
    const objects = db.prepare<[], SchemaObject>(OBJECTS).all();
    this.#objects = new Map(objects.map((object) => [foldName(object.name), object]));
    this.viewsSql = objects.flatMap((object) => (this.#isDeclaredView(object) ? object.sql : [])).join(";");
  }

  find(name: string | undefined): SchemaObject | undefined {
    return name === undefined ? undefined : this.#objects.get(foldName(name));
  }

  /** Returns the table that holds the rows of a replicated table, and undefined for any other name. */
  rowsOf(name: string): SchemaObject | undefined {
    return this.find(rowsTable(name));
  }

  columnsOf(table: SchemaObject): FileColumn[] {
    return this.#db.prepare<[string], FileColumn>("SELECT * FROM pragma_table_xinfo(?, 'main')").all(table.name);
  }

  hasRowid(table: SchemaObject): boolean {
    return this.#db.prepare("SELECT wr FROM pragma_table_list(?)").pluck().get(table.name) === 0;
  }

  /** The objects that the tokens may name, directly or through declared views. A column's name can cause a false hit. */
  objectsIn(tokens: readonly Token[]): Set<SchemaObject> {
    const named = (text: readonly Token[]): SchemaObject[] => namesIn(text).flatMap((it) => this.find(it) ?? []);
    const objects = new Set(named(tokens));
    // The set grows during the loop, so that views within views are found too.
    for (const object of objects) {
      if (this.#isDeclaredView(object)) for (const inner of named(tokenize(object.sql))) objects.add(inner);
    }
    return objects;
  }

  /** The names of the columns that have a type other than text in all replicated tables that the tokens name. */
  numericColumnsIn(tokens: readonly Token[]): Set<string> {
    const tables = [...this.objectsIn(tokens)].flatMap(({ name }) => this.rowsOf(name) ?? []);
    const columns = tables.flatMap((table) => this.columnsOf(table));
    const namesOf = (some: readonly FileColumn[]): Set<string> => new Set(some.map(({ name }) => foldName(name)));
    return namesOf(columns).difference(namesOf(columns.filter(({ type }) => affinityOf(type, false) === "text")));
  }

  viewsIn(tokens: readonly Token[]): DeclaredView[] {
    if (this.viewsSql === "") return [];
    const views = [...this.objectsIn(tokens)].filter((object) => this.#isDeclaredView(object));
    return views.map(({ name, sql }) => ({ name, tokens: tokenize(sql) }));
  }

  #isDeclaredView({ type, name }: SchemaObject): boolean {
    return type === "view" && this.rowsOf(name) === undefined;
  }
}
