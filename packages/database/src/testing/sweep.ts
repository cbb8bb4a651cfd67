/** Runs the cases of `sweep-cases.ts` on a database, and describes what it stores in a form that can be recorded. */
import { type Change, must, type SqlValue, type Write, type WriteOutcome } from "@patina/base";
import { Database } from "@patina/sqlite";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import {
  ADDED_COLUMNS,
  BY_LITERAL,
  EXPRESSIONS,
  literalOf,
  type Route,
  ROUTES,
  type SweptTable,
  TABLES,
  VALUES,
} from "./sweep-cases.ts";

const WALL_MS = 1_790_000_000_000;

/** What happened in each case, by the case's name. */
export type Results = Record<string, string>;

export interface Written {
  /** For each write, the bytes that it sends to peers, or the code of its error. */
  readonly outcomes: Results;
  readonly changes: readonly Change[];
}

/** A schema with its writes. Each of its tables has the columns `id` and `other`. */
export interface Sweep {
  readonly name: string;
  readonly schemaSql: string;
  readonly tables: readonly string[];
  /** Writes each value by every route. */
  readonly writeAll: (database: ReplicatedDatabase) => Written;
  /** Writes each value once, which keeps a recorded file small. */
  readonly writeOnce: (database: ReplicatedDatabase) => Written;
  /** Reads the stored values, without `other`. */
  readonly read: (database: ReplicatedDatabase) => Results;
}

export function commitEach(database: ReplicatedDatabase, writes: ReadonlyMap<string, Write>): Written {
  const outcomes = database.commit([...writes.values()], WALL_MS);
  const names = [...writes.keys()];
  return {
    outcomes: Object.fromEntries(outcomes.map((outcome, i) => [must(names[i], "a name"), outcomeText(outcome)])),
    changes: outcomes.flatMap((outcome) => (outcome.ok && outcome.change !== undefined ? [outcome.change] : [])),
  };
}

function outcomeText(outcome: WriteOutcome): string {
  return outcome.ok ? `sends ${Buffer.from(outcome.change?.body ?? []).toString("latin1")}` : outcome.error.code;
}

export function statement(sql: string): Write {
  return { kind: "statements", statements: [{ sql, params: [] }] };
}

function sweepOfTables(name: string, tables: readonly SweptTable[]): Sweep {
  const writeBy = (routes: Readonly<Record<string, Route>>) => (database: ReplicatedDatabase) => {
    const writes = new Map<string, Write>();
    for (const table of tables) {
      for (const [routeName, route] of Object.entries(routes)) {
        if (routeName === table.skippedRoute) continue;
        for (const value of VALUES) {
          const id = `${literalOf(value)} by ${routeName}`;
          writes.set(`${table.name}: ${id}`, route(table.name, id, value));
        }
      }
    }
    return commitEach(database, writes);
  };
  const readTable = (database: ReplicatedDatabase, table: SweptTable): [string, string][] =>
    database
      .read(`SELECT id, ${table.columns} FROM ${table.name}`)
      .map(([id, ...values]) => [`${table.name}: ${String(id)}`, values.map(literalOf).join(", ")]);
  return {
    name,
    schemaSql: tables.map(({ sql }) => sql).join("\n"),
    tables: tables.map((table) => table.name),
    writeAll: writeBy(ROUTES),
    writeOnce: writeBy({ literal: BY_LITERAL }),
    read: (database) => Object.fromEntries(tables.flatMap((table) => readTable(database, table))),
  };
}

/** Adds every column that the database accepts, between the writes of an old row and of two new ones. */
function sweepOfDefaults(options: string, definitions: readonly string[]): Sweep {
  const schemaWith = (added: readonly string[]): string => {
    const columns = added.map((definition) => `, c${definitions.indexOf(definition)} ${definition}`);
    return `CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, other INTEGER${columns.join("")}) ${options};`;
  };
  const write = (database: ReplicatedDatabase): Written => {
    const before = commitEach(database, new Map([["old row", statement("INSERT INTO t (id) VALUES ('old')")]]));
    const accepted = definitions.filter(
      (it) => attempt(() => database.schemas.plan(schemaWith([it]), [])) !== undefined,
    );
    const schemaRow = must(database.schemas.plan(schemaWith(accepted), []).write, "a new schema");
    const schema = commitEach(database, new Map([["schema", { kind: "rows", rows: [schemaRow] }]]));
    const newRows = new Map<string, Write>([
      ["new row", statement("INSERT INTO t (id) VALUES ('new')")],
      ["new object", { kind: "rows", rows: [{ table: "t", values: { id: "object" } }] }],
    ]);
    const after = commitEach(database, newRows);
    const changes = [before, schema, after].flatMap((written) => written.changes);
    return { outcomes: { ...before.outcomes, ...after.outcomes }, changes };
  };
  const read = (database: ReplicatedDatabase): Results => {
    const columns = database.columns("t");
    const valuesIn = (column: string): string =>
      columns.includes(column)
        ? database.read(`SELECT ${column} FROM t ORDER BY id`).flat().map(literalOf).join(", ")
        : "refused";
    return Object.fromEntries(definitions.map((definition, i) => [definition, valuesIn(`c${i}`)]));
  };
  const name = `added columns ${options}`.trim();
  return { name, schemaSql: schemaWith([]), tables: ["t"], writeAll: write, writeOnce: write, read };
}

/** Returns undefined if `action` throws. */
function attempt<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch {
    return undefined;
  }
}

export const SWEEPS: readonly Sweep[] = [
  ...Object.entries(TABLES).map(([name, tables]) => sweepOfTables(name, tables)),
  ...Object.entries(ADDED_COLUMNS).map(([options, definitions]) => sweepOfDefaults(options, definitions)),
];

export function evaluateExpressions(): Results {
  const db = new Database(":memory:");
  const results: Results = {};
  for (const expression of EXPRESSIONS) {
    const select = db.prepare(`SELECT ${expression} FROM (SELECT ? AS v)`).pluck().safeIntegers(true);
    for (const value of VALUES) {
      const result = attempt(() => literalOf(select.get(value) as SqlValue));
      results[`${expression} of ${literalOf(value)}`] = result ?? "fails";
    }
  }
  db.close();
  return results;
}
