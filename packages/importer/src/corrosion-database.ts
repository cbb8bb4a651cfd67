/**
 * Imports the data of Corrosion, another system that replicates SQLite, for users who migrate to Patina. It reads the
 * replicated tables from a Corrosion agent's database file, and writes their rows to a region through the API. All
 * tables are read from one snapshot, so Corrosion can keep running.
 */
import { type PatinaClient, stringifyExactly } from "@patina/api";
import { AppError, asAppError, messageOf, type SqlValue, valueToJson } from "@patina/base";
import { API } from "@patina/contract";
import { parseSchema, quoteName } from "@patina/database";
import { Database } from "@patina/sqlite";
import { gapsIn } from "./corrosion-gaps.ts";
import { prune } from "./corrosion-prune.ts";
import { assertRealsAreKept } from "./corrosion-reals.ts";
import { matchTables } from "./corrosion-schema.ts";
import { loadTable, type LoadOptions } from "./load-table.ts";

export interface CopiedTable {
  readonly table: string;
  readonly rows_read: number;
  readonly rows_changed: number;
  readonly rows_deleted: number;
}

export interface CopyOptions {
  /** Also deletes the rows of the copied tables that Corrosion does not have. */
  readonly isPruned: boolean;
  /** Allows pruning even if the Corrosion agent has not caught up with its cluster, and so may lack rows. */
  readonly allowsGaps: boolean;
  /** Tables to leave out. */
  readonly without: readonly string[];
  /** Called before a pruning import with the number of rows to delete in each table. Returns whether to continue. */
  readonly confirm?: (deletions: ReadonlyMap<string, number>) => Promise<boolean>;
  readonly onNote: (text: string) => void;
}

/** Corrosion keeps a table of clocks beside each table that it replicates. */
const REPLICATED = `SELECT name FROM sqlite_schema AS own WHERE type = 'table'
  AND EXISTS (SELECT 1 FROM sqlite_schema WHERE name = own.name || '__crsql_clock') ORDER BY name`;

/** Copies the tables. Nothing is written unless the region has every column, and every number will keep its type. */
export async function copyCorrosion(
  path: string,
  connect: () => Promise<PatinaClient>,
  options: CopyOptions,
): Promise<CopiedTable[]> {
  const { db, names } = open(path);
  try {
    checkGaps(db, path, options);
    const client = await connect();
    const { tables } = parseSchema((await client.call(API.getSchema)).sql);
    const copied: CopiedTable[] = [];
    const matches = matchTables(db, tablesToCopy(names, options.without), tables);
    assertRealsAreKept(db, path, matches);
    if (options.isPruned && options.confirm !== undefined) {
      // A first pass only counts the rows to delete, so that the user can confirm before anything is written.
      const deletions = new Map<string, number>();
      for (const { table } of matches) deletions.set(table.name, await prune(db, table, await connect(), "count"));
      if (!(await options.confirm(deletions))) return [];
    }
    for (const { table, columns } of matches) {
      const { name } = table;
      const load = {
        table: name,
        lines: linesOf(db, name, columns),
        skip: 0,
        connect,
        isStopped: () => false,
        onProgress: () => undefined,
      };
      const { read, changed } = await loadTable({ ...load, types: "sqlite" }).catch((thrown: unknown) => {
        const { code, message } = asAppError(thrown);
        throw new AppError(code, `${path}, table ${name}: ${message.replace(/^line/, "row")}`, {
          cause: thrown,
          hint: "Correct that, and run this again.",
        });
      });
      copied.push({
        table: name,
        rows_read: read,
        rows_changed: changed,
        rows_deleted: options.isPruned ? await prune(db, table, await connect(), "delete") : 0,
      });
    }
    return copied;
  } finally {
    db.close();
  }
}

/** Opens the database in a read transaction, and returns it with the names of its replicated tables. */
function open(path: string): { db: Database; names: string[] } {
  try {
    const db = new Database(path, { readonly: true, fileMustExist: true }).defaultSafeIntegers().exec("BEGIN");
    const names = db.prepare(REPLICATED).pluck().all() as string[];
    if (names.length === 0) throw new Error("it has no table that Corrosion replicates");
    return { db, names };
  } catch (cause) {
    throw new AppError("bad-request", `cannot import ${path}: ${messageOf(cause)}`, {
      cause,
      hint: "Name the file in db.path of Corrosion's configuration.",
    });
  }
}

/**
 * If the Corrosion agent has not caught up, this warns the user, or throws if pruning would delete its missing rows.
 */
function checkGaps(db: Database, path: string, { isPruned, allowsGaps, onNote }: CopyOptions): void {
  const gaps = gapsIn(db);
  if (gaps === undefined) return;
  if (!isPruned || allowsGaps) return onNote(`${path} may lack rows: ${gaps}`);
  throw new AppError("not-ready", `--prune would delete the rows that ${path} lacks: ${gaps}`, {
    hint: "Nothing was written. Wait, or use another agent's database. If these versions are lost for good, add --allow-gaps.",
  });
}

function tablesToCopy(names: readonly string[], without: readonly string[]): string[] {
  const unknown = without.find((name) => !names.includes(name));
  if (unknown === undefined) return names.filter((name) => !without.includes(name));
  throw new AppError("bad-request", `Corrosion replicates no table ${unknown}`, {
    hint: `Its tables are ${names.join(", ")}.`,
  });
}

/** Yields a table's rows as lines of JSON, as if they came from an import file. */
async function* linesOf(db: Database, table: string, columns: readonly string[]): LoadOptions["lines"] {
  let number = 0;
  const rows = db
    .prepare(`SELECT ${columns.map(quoteName).join(", ")} FROM ${quoteName(table)}`)
    .raw()
    .iterate() as Iterable<SqlValue[]>;
  for (const row of rows) {
    const cells = row.map((value, at) => [columns[at], typeof value === "bigint" ? value : valueToJson(value)]);
    const bytes = Buffer.from(stringifyExactly(Object.fromEntries(cells)));
    yield [{ number: ++number, bytes, source: bytes }];
  }
}
