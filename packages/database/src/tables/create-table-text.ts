/**
 * Extracts facts from the text of a CREATE TABLE for the schema parser. For example,
 * `CREATE TABLE t (id TEXT, n INT, CHECK (n > 0)) STRICT` has the column definitions `id TEXT` and `n INT`, the check
 * `CHECK ( N > 0 )`, and the option `STRICT`. A token's `depth` is the number of parentheses around it.
 */
import { isWord, nameOf, type Token } from "../sql/tokens.ts";
import type { CreateStatement } from "./schema-statement.ts";

/** The parts of a column list, split at its commas. */
interface TableParts {
  /** Each column's definition, keyed by its name in lower case. */
  readonly definitions: ReadonlyMap<string, string>;
  readonly checks: string;
}

/** `sql` is the text of the whole schema, to which the tokens' offsets refer. */
export function splitColumnList(statement: CreateStatement, sql: string): TableParts {
  const definitions = new Map<string, string>();
  const checks: string[] = [];
  const open = statement.tokens.findIndex(({ text }) => text === "(");
  let part: Token[] = [];
  for (const token of statement.tokens.slice(open + 1)) {
    const endsPart = (token.depth === 1 && token.text === ",") || (token.depth === 0 && token.text === ")");
    if (!endsPart) {
      part.push(token);
      continue;
    }
    const name = nameOf(part[0]);
    if (isWord(part[0], "CONSTRAINT", "CHECK", "PRIMARY", "UNIQUE", "FOREIGN")) checks.push(...checksIn(part));
    else if (name !== undefined) definitions.set(name.toLowerCase(), sql.slice(part[0]?.start, part.at(-1)?.end));
    part = [];
    if (token.text === ")") break;
  }
  return { definitions, checks: checks.join(" ") };
}

/** The CHECKs among a table's constraints, without their names. The key is compared separately. */
function checksIn(part: readonly Token[]): string[] {
  const at = part.findIndex((token) => token.depth === 1 && isWord(token, "CHECK"));
  if (at === -1) return [];
  const end = part.findIndex((token, i) => i > at && token.depth === 1 && token.text === ")");
  // A string keeps its quotes, so that it differs from a column of the same name.
  const check = part.slice(at, end + 1).map(({ kind, text, value }) => (kind === "string" ? text : value));
  return [check.join(" "), ...checksIn(part.slice(end + 1))];
}

export function tableOptions({ tokens }: CreateStatement): string {
  const afterColumnList = tokens.slice(tokens.findLastIndex(({ text }) => text === ")"));
  const options: string[] = [];
  if (afterColumnList.some((token) => isWord(token, "STRICT"))) options.push("STRICT");
  if (afterColumnList.some((token) => isWord(token, "WITHOUT"))) options.push("WITHOUT ROWID");
  return options.join(", ");
}
