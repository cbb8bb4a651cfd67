/**
 * Holds the prepared statements of one PostgreSQL session by name, and limits their number and total size. Preparing
 * only classifies and stores the SQL. A query is compiled later, when the client sends Describe or Execute.
 */
import type { PostgresLimits } from "../ports.ts";
import { type Command, commandsOf } from "./commands.ts";
import { PostgresError, tooMany } from "./errors.ts";
import type { Column } from "./result.ts";

const UNDECLARED_TYPE = 0;
const BYTES_PER_PARAMETER = 8;

export interface Prepared {
  readonly command: Command;
  /** The parameters' type ids, with 0 where the client declared none and no Describe has inferred one yet. */
  oids: readonly number[];
  /** The statement's approximate size, which counts towards `statementBytesMax`. */
  readonly bytes: number;
  /** The result columns from the first Describe or Execute. Clients cache them, so every later run must match. */
  columns?: readonly Column[];
}

export class PreparedStatements {
  readonly #limits: PostgresLimits;
  readonly #statements = new Map<string, Prepared>();

  constructor(limits: PostgresLimits) {
    this.#limits = limits;
  }

  /** Replaces any statement of the same name. `declaredOids` are the type ids that the client gave for parameters. */
  prepare(name: string, sql: string, declaredOids: readonly number[]): void {
    const [command, ...others] = commandsOf(sql);
    if (command === undefined || others.length > 0) {
      throw new PostgresError("42601", "a prepared statement cannot have several commands", "Send one at a time.");
    }
    const parameterCount = command.kind === "query" ? command.parameters : 0;
    const oids = Array.from({ length: parameterCount }, (_, i) => declaredOids[i] ?? UNDECLARED_TYPE);
    const bytes = name.length + sql.length + BYTES_PER_PARAMETER * oids.length;
    const { statementsMax, statementBytesMax } = this.#limits;
    this.#statements.delete(name);
    const total = [...this.#statements.values()].reduce((sum, it) => sum + it.bytes, bytes);
    if (this.#statements.size >= statementsMax || total > statementBytesMax) throw tooMany("prepared statements");
    this.#statements.set(name, { command, oids, bytes });
  }

  get(name: string): Prepared {
    const prepared = this.#statements.get(name);
    if (prepared !== undefined) return prepared;
    throw new PostgresError("26000", `prepared statement "${name}" does not exist`, "Prepare it first.");
  }

  delete(name: string): void {
    this.#statements.delete(name);
  }

  clear(): void {
    this.#statements.clear();
  }
}

/** Remembers a statement's result columns, and throws if they have changed, which only a schema change can cause. */
export function pinOrCheckColumns(prepared: Prepared, columns: readonly Column[]): void {
  prepared.columns ??= columns;
  const pinned = prepared.columns;
  const isSame = ({ name, type }: Column, i: number): boolean => name === pinned[i]?.name && type === pinned[i].type;
  if (pinned.length === columns.length && columns.every(isSame)) return;
  throw new PostgresError("0A000", "cached plan must not change result type", "Prepare the statement again.");
}
