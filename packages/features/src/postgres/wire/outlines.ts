/**
 * A PostgreSQL client may send several statements in one message, as in `BEGIN; SELECT …; COMMIT`. Only the queries go
 * to the database. The listener handles session commands such as BEGIN and SET itself. This file splits the text at its
 * semicolons, and notes enough about each statement to tell what it is without parsing it.
 */
import { type Token, tokensOf } from "../syntax/tokens.ts";
import { PostgresError } from "./errors.ts";

/** The most statements in one message. Session commands run without yielding, so more would hold up other clients. */
const COMMANDS_MAX = 10_000;

/**
 * The few facts that are needed about a statement. Keeping all its tokens would take a hundred times the text's memory.
 */
export interface Outline {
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

export function outlineStatements(sql: string): Outline[] {
  const outlines: Outline[] = [];
  let current: Outline | undefined;
  for (const token of tokensOf(sql)) {
    if (token.kind === "symbol" && token.value === ";") {
      current = undefined;
      continue;
    }
    if (current === undefined) {
      if (outlines.length >= COMMANDS_MAX) {
        throw new PostgresError("54000", `a message has at most ${COMMANDS_MAX} statements`, "Send several messages.");
      }
      current = newOutline(token);
      outlines.push(current);
    } else {
      current.second ??= token;
    }
    addToken(current, token);
  }
  return outlines;
}

function newOutline(first: Token): Outline {
  return {
    first,
    second: undefined,
    last: first,
    parameters: 0,
    namesIsolationLevel: false,
    wantsOneSnapshot: false,
    hasTo: false,
  };
}

function addToken(outline: Outline, token: Token): void {
  if (token.kind === "word" && token.value === "to") outline.hasTo = true;
  if (token.kind === "parameter") outline.parameters = Math.max(outline.parameters, Number(token.value));
  outline.namesIsolationLevel ||= introducesIsolationLevel(outline.last, token);
  outline.wantsOneSnapshot ||= outline.namesIsolationLevel && /^(REPEATABLE( READ)?|SERIALIZABLE)$/i.test(token.value);
  outline.last = token;
}

function introducesIsolationLevel(previous: Token, token: Token): boolean {
  if (previous.value === "isolation" && token.value === "level") return true;
  return /^(default_)?transaction_isolation$/i.test(token.value);
}
