/** Splits a client's text into statements, and tells queries from the commands that drivers send around them. */
import { isWord, quoteName, type Token, tokenize } from "@patina/store/threads";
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

export function commandsOf(sql: string): Command[] {
  const statements: Token[][] = [[]];
  for (const token of tokenize(sql)) {
    if (token.text === ";") statements.push([]);
    else statements.at(-1)?.push(token);
  }
  const commands = statements.filter(({ length }) => length > 0).map((tokens) => commandOf(sql, tokens));
  return commands.length === 0 ? [{ kind: "empty" }] : commands;
}

function commandOf(sql: string, tokens: readonly Token[]): Command {
  const [first, second] = tokens;
  const last = tokens.at(-1);
  const tag = TAGS.get(first?.value ?? "");
  if (tag !== undefined) {
    if (tokens.some(({ value }) => /^(REPEATABLE|SERIALIZABLE)/i.test(value))) {
      throw new PostgresError("0A000", "each query reads a snapshot of its own", "Use READ COMMITTED, or one query.");
    }
    return { kind: "session", tag, name: (last?.kind === "word" ? last.text.toLowerCase() : last?.value) ?? "" };
  }
  if (isWord(first, "SHOW") && second?.kind === "word") {
    const name = isWord(second, "TRANSACTION") ? "transaction_isolation" : second.text.toLowerCase();
    return { kind: "query", sql: `SELECT current_setting('${name}') AS ${quoteName(name)}`, parameters: 0 };
  }
  const parameters = tokens.reduce((most, { text }) => Math.max(most, Number(/^\$(\d+)$/.exec(text)?.[1] ?? 0)), 0);
  if (parameters <= PARAMETERS_MAX) return { kind: "query", sql: sql.slice(first?.start, last?.end), parameters };
  throw new PostgresError("54000", `a statement has at most ${PARAMETERS_MAX} parameters`, "Send several statements.");
}
