/**
 * Validates a user's INSERT, UPDATE or DELETE, and redirects it to the table that really holds the rows.
 *
 * What users see as the table `machines` is a view with exactly the columns of their schema. The rows are in
 * `_patina_rows_machines`, which has extra columns for each row's timestamp and hash. A view cannot be the target of an
 * upsert, so the statement's target is replaced:
 *
 *   INSERT INTO machines VALUES (…) ON CONFLICT …
 *   INSERT INTO "_patina_rows_machines" AS "machines" ("id", "app", …) VALUES (…) ON CONFLICT …
 *
 * The alias keeps qualified names such as `machines.id` valid. The column list is added if the INSERT has none, because
 * SQLite would otherwise expect values for the extra columns.
 */
import { AppError } from "@patina/base";
import { verbIndexOf } from "./clauses.ts";
import { assertNoReservedNames, isReserved, reservedNameError } from "./reserved.ts";
import { isWord, nameOf, quoteName, type Token, tokenize } from "./tokens.ts";

/** The table with the rows, and the columns that an INSERT without a column list means. */
export interface WriteTarget {
  readonly name: string;
  readonly rowsTable: string;
  readonly insertColumns: readonly string[];
}

export type FindTarget = (name: string) => WriteTarget | undefined;

/**
 * The SQL to run. Throws `sql-not-allowed` for anything but one write to a user's table, and `sql-error` for an unknown
 * table.
 */
export function rewriteWrite(sql: string, find: FindTarget): string {
  const tokens = tokenize(sql);
  while (tokens.at(-1)?.text === ";") tokens.pop();
  assertNoReservedNames(tokens);
  const verbAt = verbIndex(tokens);
  const verb = tokens[verbAt];
  const targetAt = targetIndex(tokens, verbAt);
  const { nameAt, target } = resolveTarget(tokens, targetAt, find);
  refuseReturning(tokens, verbAt);
  return splice(sql, tokens, { verb, targetAt, nameAt, target });
}

/** The table that a statement writes, and the index of its name. Throws like `rewriteWrite`. */
export function targetOf<Target extends WriteTarget>(
  tokens: readonly Token[],
  find: (name: string) => Target | undefined,
): { nameAt: number; target: Target } {
  return resolveTarget(tokens, targetIndex(tokens, verbIndex(tokens)), find);
}

/** The index of the main verb: the first token, or the first after the WITH clause. */
function verbIndex(tokens: readonly Token[]): number {
  const at = verbIndexOf(tokens);
  const verb = tokens[at];
  if (isWord(verb, "INSERT", "REPLACE", "UPDATE", "DELETE")) return at;
  throw new AppError(
    "sql-not-allowed",
    `a transaction may not run ${verb?.text.toUpperCase() ?? "an empty statement"}`,
    {
      hint: "Send INSERT, UPDATE, DELETE or REPLACE here; read through /v1/queries; change tables through the schema.",
    },
  );
}

/** The index of the target's name, after INSERT OR x INTO, UPDATE OR x or DELETE FROM. */
function targetIndex(tokens: readonly Token[], verbAt: number): number {
  let at = verbAt + 1;
  if (isWord(tokens[at], "OR")) {
    if (isWord(tokens[at + 1], "ROLLBACK")) {
      throw new AppError("sql-not-allowed", "OR ROLLBACK would undo other callers' writes in the same commit", {
        hint: "Use OR ABORT (the default): your transaction is undone as a whole either way.",
      });
    }
    at += 2;
  }
  return isWord(tokens[at], "INTO", "FROM") ? at + 1 : at;
}

function resolveTarget<Target extends WriteTarget>(
  tokens: readonly Token[],
  at: number,
  find: (name: string) => Target | undefined,
): { nameAt: number; target: Target } {
  const isQualified = tokens[at + 1]?.text === ".";
  const nameAt = isQualified ? at + 2 : at;
  const name = nameOf(tokens[nameAt]);
  if (isQualified && nameOf(tokens[at])?.toLowerCase() !== "main") {
    throw new AppError("sql-not-allowed", `unknown database ${tokens[at]?.text}`, {
      hint: "Leave the database name out.",
    });
  }
  if (name !== undefined && isReserved(name)) throw reservedNameError(name);
  const target = name === undefined ? undefined : find(name);
  if (target === undefined) {
    throw new AppError("sql-error", `no such table: ${name ?? tokens[nameAt]?.text ?? "(none)"}`, {
      hint: "Views cannot be written. See /v1/schema for the tables there are.",
    });
  }
  return { nameAt, target };
}

/** `RETURNING *` would reveal the extra columns of the table behind the view. */
function refuseReturning(tokens: readonly Token[], verbAt: number): void {
  const returning = tokens.slice(verbAt).find((token) => token.depth === 0 && isWord(token, "RETURNING"));
  if (returning === undefined) return;
  throw new AppError("sql-not-allowed", "RETURNING is not available in a transaction", {
    hint: "Read the rows back through /v1/queries.",
  });
}

interface Splice {
  readonly verb: Token | undefined;
  /** The index of the target's first token. It differs from `nameAt` for a qualified name such as `main.machines`. */
  readonly targetAt: number;
  readonly nameAt: number;
  readonly target: WriteTarget;
}

/** Replaces the target in the SQL text, and adds an alias and a column list where the statement lacks them. */
function splice(sql: string, tokens: readonly Token[], { verb, targetAt, nameAt, target }: Splice): string {
  const start = tokens[targetAt]?.start ?? 0;
  const end = tokens[nameAt]?.end ?? sql.length;
  const hasAlias = isWord(tokens[nameAt + 1], "AS");
  const alias = hasAlias ? "" : ` AS ${quoteName(target.name)}`;
  const afterAt = nameAt + (hasAlias ? 3 : 1);
  const tokenAfterTarget = tokens[afterAt];
  const inserts = isWord(verb, "INSERT", "REPLACE");
  // `INSERT … DEFAULT VALUES` takes no column list.
  const needsColumns = inserts && tokenAfterTarget?.text !== "(" && !isWord(tokenAfterTarget, "DEFAULT");
  const columns = needsColumns ? ` (${target.insertColumns.map(quoteName).join(", ")}) ` : "";
  const columnsAt = hasAlias ? (tokens[nameAt + 2]?.end ?? end) : end;
  const beforeTarget = sql.slice(0, start);
  const usersAlias = sql.slice(end, columnsAt);
  return beforeTarget + quoteName(target.rowsTable) + alias + usersAlias + columns + sql.slice(columnsAt);
}
