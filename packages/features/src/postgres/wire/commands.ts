/**
 * Splits the SQL from a PostgreSQL client into statements, and classifies each one for `session.ts`. Queries are run
 * against the database. Session commands that drivers send around them, such as BEGIN, SET and COMMIT, are handled by
 * the session alone. SHOW is rewritten as a query.
 */
import { quoteName } from "@patina/database/threads";
import { type Token, tokensOf } from "../syntax/tokens.js";
import { PostgresError } from "./errors.js";

export type Command =
  | { readonly kind: "query"; readonly sql: string; readonly parameters: number }
  /**
   * `tag` is the command tag for the response. `name` is the command's last word, such as the name after DEALLOCATE.
   */
  | { readonly kind: "session"; readonly tag: string; readonly name: string }
  | { readonly kind: "empty" };

/**
 * The session commands and their tags. They need no database, because each query reads its own snapshot, as under READ
 * COMMITTED.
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
/** The most statements in one message. Session commands run without yielding, so more would hold up other clients. */
const COMMANDS_MAX = 10_000;

/**
 * The few facts that are needed about a statement. Keeping all its tokens would take a hundred times the text's memory.
 */
interface Outline {
  readonly first: Token;
  second: Token | undefined;
  last: Token;
  /** The highest parameter number, such as 2 for `$2`. */
  parameters: number;
  /** Whether the statement has the words ISOLATION LEVEL, or names a setting for that level. */
  namesIsolationLevel: boolean;
  /**
   * Whether that level is REPEATABLE READ or SERIALIZABLE, which need one snapshot for a whole transaction.
   */
  wantsOneSnapshot: boolean;
  /** Whether the statement has the word TO, as in ROLLBACK TO SAVEPOINT. */
  hasTo: boolean;
}

export function commandsOf(sql: string): Command[] {
  const outlines: Outline[] = [];
  let currentOutline: Outline | undefined;
  for (const token of tokensOf(sql)) {
    if (token.kind === "symbol" && token.value === ";") {
      currentOutline = undefined;
      continue;
    }
    if (currentOutline === undefined) {
      currentOutline = {
        first: token,
        second: undefined,
        last: token,
        parameters: 0,
        namesIsolationLevel: false,
        wantsOneSnapshot: false,
        hasTo: false,
      };
      if (outlines.push(currentOutline) > COMMANDS_MAX) {
        throw new PostgresError("54000", `a message has at most ${COMMANDS_MAX} statements`, "Send several messages.");
      }
    } else currentOutline.second ??= token;
    currentOutline.namesIsolationLevel ||= introducesIsolationLevel(currentOutline.last, token);
    currentOutline.last = token;
    currentOutline.hasTo ||= token.kind === "word" && token.value === "to";
    currentOutline.parameters = Math.max(
      currentOutline.parameters,
      token.kind === "parameter" ? Number(token.value) : 0,
    );
    currentOutline.wantsOneSnapshot ||=
      currentOutline.namesIsolationLevel && /^(REPEATABLE( READ)?|SERIALIZABLE)$/i.test(token.value);
  }
  return outlines.length === 0 ? [{ kind: "empty" }] : outlines.map((outline) => commandOf(sql, outline));
}

function introducesIsolationLevel(previous: Token, token: Token): boolean {
  if (previous.value === "isolation" && token.value === "level") return true;
  return /^(default_)?transaction_isolation$/i.test(token.value);
}

/** The settings of `SHOW TRANSACTION ISOLATION LEVEL` and `SHOW TIME ZONE`, by their first word. */
const SPELLED_OUT_SETTINGS = new Map([
  ["transaction", "transaction_isolation"],
  ["time", "TimeZone"],
]);

function commandOf(sql: string, { first, second, last, parameters, wantsOneSnapshot, hasTo }: Outline): Command {
  const tag = first.kind === "word" ? TAGS.get(first.value.toUpperCase()) : undefined;
  if (tag !== undefined) {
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
