/** Splits a client's text into statements, and tells queries from the commands that drivers send around them. */
import { quoteName } from "@patina/database/threads";
import { type Token, tokensOf } from "../syntax/tokens.js";
import { PostgresError } from "./errors.js";

export type Command =
  | { readonly kind: "query"; readonly sql: string; readonly parameters: number }
  /** `tag` is the answer. `name` is the command's last word. */
  | { readonly kind: "session"; readonly tag: string; readonly name: string }
  | { readonly kind: "empty" };

/** Each query reads a snapshot of its own, as under READ COMMITTED, so these need no database. */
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
/** Of one message. Commands that need no database are answered without a pause for other clients. */
const COMMANDS_MAX = 10_000;

/** What matters of a statement's tokens. A list of them all would take a hundred times the memory of the text. */
interface Outline {
  readonly first: Token;
  second: Token | undefined;
  last: Token;
  parameters: number;
  wantsOneSnapshot: boolean;
  hasTo: boolean;
}

export function commandsOf(sql: string): Command[] {
  const outlines: Outline[] = [];
  let open: Outline | undefined;
  for (const token of tokensOf(sql)) {
    if (token.kind === "symbol" && token.value === ";") {
      open = undefined;
      continue;
    }
    if (open === undefined) {
      open = { first: token, second: undefined, last: token, parameters: 0, wantsOneSnapshot: false, hasTo: false };
      if (outlines.push(open) > COMMANDS_MAX) {
        throw new PostgresError("54000", `a message has at most ${COMMANDS_MAX} statements`, "Send several messages.");
      }
    } else open.second ??= token;
    open.last = token;
    open.hasTo ||= token.kind === "word" && token.value === "to";
    open.parameters = Math.max(open.parameters, token.kind === "parameter" ? Number(token.value) : 0);
    open.wantsOneSnapshot ||= /^(REPEATABLE|SERIALIZABLE)/i.test(token.value);
  }
  return outlines.length === 0 ? [{ kind: "empty" }] : outlines.map((outline) => commandOf(sql, outline));
}

function commandOf(sql: string, { first, second, last, parameters, wantsOneSnapshot, hasTo }: Outline): Command {
  const tag = first.kind === "word" ? TAGS.get(first.value.toUpperCase()) : undefined;
  if (tag !== undefined) {
    if (wantsOneSnapshot) {
      throw new PostgresError("0A000", "each query reads a snapshot of its own", "Use READ COMMITTED, or one query.");
    }
    return { kind: "session", tag: tag === "ROLLBACK" && hasTo ? "ROLLBACK TO" : tag, name: last.value };
  }
  if (first.value === "show" && second?.kind === "word") {
    const name = second.value === "transaction" ? "transaction_isolation" : second.value;
    return { kind: "query", sql: `SELECT current_setting('${name}') AS ${quoteName(name)}`, parameters: 0 };
  }
  if (parameters <= PARAMETERS_MAX) return { kind: "query", sql: sql.slice(first.start, last.end), parameters };
  throw new PostgresError("54000", `a statement has at most ${PARAMETERS_MAX} parameters`, "Send several statements.");
}
