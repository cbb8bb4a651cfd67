/**
 * The errors with which `ReaderPool` stops SQL that it runs in a child process. Their wording depends on the kind of
 * work: a query, the plan for a schema change, or the trial run of a transaction.
 */
import { AppError } from "@patina/base";

export interface WorkKind {
  /** The subject of each message. */
  readonly name: string;
  readonly deadlineHint: string;
  readonly memoryHint: string;
}

export const QUERY: WorkKind = {
  name: "the query",
  deadlineHint: "Narrow it, add an index, or ask for more time with ?timeout=SECONDS.",
  memoryHint: "Narrow it, or select rows instead of joining them into large values.",
};

const IN_STEPS = "Change the schema in several steps.";
export const PLAN: WorkKind = { name: "the plan", deadlineHint: IN_STEPS, memoryHint: IN_STEPS };

export const WRITE: WorkKind = {
  name: "the transaction, which changed nothing,",
  deadlineHint: "Add an index, split it, or select the keys with a query and write by key.",
  memoryHint: "Split it, or compute large values in your program.",
};

export function stopping(): AppError {
  return new AppError("not-ready", "the agent is stopping");
}

export function cancelled({ name }: WorkKind): AppError {
  return new AppError("sql-deadline", `${name} was cancelled`, { hint: "Send it again." });
}

export function ranTooLong({ name, deadlineHint }: WorkKind, limitMs: number): AppError {
  return new AppError("sql-deadline", `${name} ran longer than ${limitMs} ms`, { hint: deadlineHint });
}

/** For a deadline that was missed through no fault of the statement. `what` continues the sentence. */
export function waitedTooLong({ name }: WorkKind, what: string): AppError {
  return new AppError("sql-deadline", `${name} ${what}`, { hint: "Send it again, or ask another agent." });
}

export function tooLarge({ name, memoryHint }: WorkKind, bytesMax: number): AppError {
  const message = `${name} needs more than ${bytesMax / 2 ** 20} MiB of memory`;
  return new AppError("sql-memory", message, { hint: memoryHint });
}
