/**
 * Finds out which tables a live query (a SQL subscription) reads and which functions it calls, so that the planner
 * knows which changes affect it. It inspects SQLite's compiled bytecode, from `EXPLAIN`, instead of the SQL text, and
 * therefore also sees through views and subqueries.
 */
import { AppError, type SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { currentTimeError } from "../sql-functions.ts";

export interface Program {
  /** Replicated tables, spelled as in the schema. */
  readonly tables: readonly string[];
  /** Whether the query also reads internal tables of Patina or SQLite, whose changes are not reported. */
  readonly readsInternalTables: boolean;
  readonly hasVirtualTable: boolean;
  readonly aggregates: readonly string[];
}

/**
 * One row of `EXPLAIN`. For the opcodes used here, `p2` is a table's or index's root page, and `p4` is a function, such
 * as `max(1)`.
 */
interface Instruction {
  readonly opcode: string;
  readonly p2: number;
  readonly p4: string | null;
}

/** A user's table is a view. Its rows are stored in a table with this prefix. */
const ROWS_PREFIX = "_patina_rows_";
/** SQLite's function flag `SQLITE_DETERMINISTIC`. */
const DETERMINISTIC = 0x800;

/** Throws `subscription-unsupported` if the query calls a function that depends on the time or on chance. */
export function readProgram(db: Database, sql: string, bound: Readonly<Record<string, SqlValue>>): Program {
  const program = db.prepare(`EXPLAIN ${sql}`).all(bound) as Instruction[];
  const instructionsWith = (...opcodes: string[]): Instruction[] =>
    program.filter(({ opcode }) => opcodes.includes(opcode));
  // The opcode `Count`, which SQLite uses for a plain `count(*)`, has no `p4`.
  const functionNameOf = ({ p4 }: Instruction): string => p4?.split("(")[0] ?? "count";
  for (const name of new Set(instructionsWith("Function", "PureFunc").map(functionNameOf)))
    assertDeterministic(db, name);
  const tableAt = db.prepare("SELECT tbl_name FROM sqlite_schema WHERE rootpage = ?").pluck();
  const pages = new Set(instructionsWith("OpenRead", "ReopenIdx").map(({ p2 }) => p2));
  // `sqlite_schema` is the only table that has no entry for its root page.
  const opened = [...new Set([...pages].map((page) => (tableAt.get(page) as string | undefined) ?? "sqlite_schema"))];
  const tables = opened.filter((name) => name.startsWith(ROWS_PREFIX)).map((name) => name.slice(ROWS_PREFIX.length));
  return {
    tables,
    readsInternalTables: tables.length < opened.length,
    hasVirtualTable: instructionsWith("VOpen").length > 0,
    aggregates: instructionsWith("AggStep", "AggFinal", "Count").map(functionNameOf),
  };
}

function assertDeterministic(db: Database, name: string): void {
  if (name.startsWith("current_")) throw currentTimeError(name.toUpperCase());
  if (name.startsWith("sqlite_")) return; // The version and the build's options stay the same while the agent runs.
  const flags = db.prepare("SELECT flags FROM pragma_function_list WHERE name = ? AND type = 's'").pluck().all(name);
  if (flags.every((flag) => (Number(flag) & DETERMINISTIC) !== 0)) return;
  const message = `a live query cannot have ${name}(), which gives another value each time`;
  throw new AppError("subscription-unsupported", message, { hint: "Pass the value as a parameter." });
}
