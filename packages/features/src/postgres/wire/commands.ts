/** Splits a client's text into statements, and tells queries from the commands that drivers send around them. */
import { eachToken, isWord, quoteName, type Token } from "@patina/store/threads";
import { PostgresError } from "./errors.js";

export type Command =
  | { readonly kind: "query"; readonly sql: string; readonly parameters: number }
  /** `tag` is the answer. `name` is the command's last word. */
  | { readonly kind: "session"; readonly tag: string; readonly name: string }
  | { readonly kind: "empty" };

/** Each query reads a snapshot of its own, as under READ COMMITTED, so these need no database. */
const TAGS: ReadonlyMap<string, string> = new Map([
  ...["BEGIN", "COMMIT", "ROLLBACK", "SET", "RESET", "DEALLOCATE"].map((verb) => [verb, verb] as const),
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
}

export function commandsOf(sql: string): Command[] {
  const outlines: Outline[] = [];
  let open: Outline | undefined;
  for (const token of eachToken(sql)) {
    if (token.text === ";") {
      open = undefined;
      continue;
    }
    if (open === undefined) {
      open = { first: token, second: undefined, last: token, parameters: 0, wantsOneSnapshot: false };
      if (outlines.push(open) > COMMANDS_MAX) {
        throw new PostgresError("54000", `a message has at most ${COMMANDS_MAX} statements`, "Send several messages.");
      }
    } else open.second ??= token;
    open.last = token;
    open.parameters = Math.max(open.parameters, Number(/^\$(\d+)$/.exec(token.text)?.[1] ?? 0));
    open.wantsOneSnapshot ||= /^(REPEATABLE|SERIALIZABLE)/i.test(token.value);
  }
  return outlines.length === 0 ? [{ kind: "empty" }] : outlines.map((outline) => commandOf(sql, outline));
}

function commandOf(sql: string, { first, second, last, parameters, wantsOneSnapshot }: Outline): Command {
  const tag = TAGS.get(first.value);
  if (tag !== undefined) {
    if (wantsOneSnapshot) {
      throw new PostgresError("0A000", "each query reads a snapshot of its own", "Use READ COMMITTED, or one query.");
    }
    return { kind: "session", tag, name: last.kind === "word" ? last.text.toLowerCase() : last.value };
  }
  if (isWord(first, "SHOW") && second?.kind === "word") {
    const name = isWord(second, "TRANSACTION") ? "transaction_isolation" : second.text.toLowerCase();
    return { kind: "query", sql: `SELECT current_setting('${name}') AS ${quoteName(name)}`, parameters: 0 };
  }
  if (parameters <= PARAMETERS_MAX) return { kind: "query", sql: sql.slice(first.start, last.end), parameters };
  throw new PostgresError("54000", `a statement has at most ${PARAMETERS_MAX} parameters`, "Send several statements.");
}
