/**
 * Splits the SQL from a PostgreSQL client into statements, and classifies each statement. A query runs against the
 * database. A session command, such as BEGIN, SET or COMMIT, never reaches the database. SHOW is rewritten as a query.
 */
import { quoteName } from "@patina/database/threads";
import { PostgresError } from "./errors.ts";
import { type Outline, outlineStatements } from "./outlines.ts";

export type Command =
  | { readonly kind: "query"; readonly sql: string; readonly parameters: number }
  /** `tag` names the command in the response. `name` is the command's last word, such as `s1` in `DEALLOCATE s1`. */
  | { readonly kind: "session"; readonly tag: string; readonly name: string }
  | { readonly kind: "empty" };

/**
 * Maps each session command's first word to its tag. Even BEGIN and COMMIT need no database, because each query reads
 * its own snapshot, as under READ COMMITTED.
 */
const TAGS: ReadonlyMap<string, string> = new Map([
  ...["BEGIN", "COMMIT", "ROLLBACK", "SET", "RESET", "DEALLOCATE", "SAVEPOINT", "RELEASE"].map(
    (verb) => [verb, verb] as const,
  ),
  ["START", "BEGIN"],
  ["END", "COMMIT"],
  ["ABORT", "ROLLBACK"],
  ["DISCARD", "DISCARD ALL"],
]);
const PARAMETERS_MAX = 32_766;

export function commandsOf(sql: string): Command[] {
  const outlines = outlineStatements(sql);
  return outlines.length === 0 ? [{ kind: "empty" }] : outlines.map((outline) => commandOf(sql, outline));
}

/** The settings of `SHOW TRANSACTION ISOLATION LEVEL` and `SHOW TIME ZONE`, by their first word. */
const SPELLED_OUT_SETTINGS = new Map([
  ["transaction", "transaction_isolation"],
  ["time", "TimeZone"],
]);

/**
 * Classifies a statement by its outline, which has its `first`, `second` and `last` tokens, its highest `$n`
 * (`parameters`), and whether it contains the word TO (`hasTo`).
 */
function commandOf(sql: string, { first, second, last, parameters, wantsOneSnapshot, hasTo }: Outline): Command {
  const tag = first.kind === "word" ? TAGS.get(first.value.toUpperCase()) : undefined;
  if (tag !== undefined) {
    // REPEATABLE READ and SERIALIZABLE would need one snapshot for a whole transaction.
    if (wantsOneSnapshot) {
      throw new PostgresError("0A000", "each query reads a snapshot of its own", "Use READ COMMITTED, or one query.");
    }
    return { kind: "session", tag: tag === "ROLLBACK" && hasTo ? "ROLLBACK TO" : tag, name: last.value };
  }
  if (first.value === "show" && second?.kind === "word") {
    const name = SPELLED_OUT_SETTINGS.get(second.value) ?? second.value;
    return { kind: "query", sql: `SELECT current_setting('${name}') AS ${quoteName(name)}`, parameters: 0 };
  }
  if (parameters <= PARAMETERS_MAX) return { kind: "query", sql: sql.slice(first.start, last.end), parameters };
  throw new PostgresError("54000", `a statement has at most ${PARAMETERS_MAX} parameters`, "Send several statements.");
}
