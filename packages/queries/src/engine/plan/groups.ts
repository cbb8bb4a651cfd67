/** Decides whether a query's groups can be computed one by one, with the same result as a run of the whole query. */
import { inside, isWord, itemsOf, withoutParentheses } from "@patina/database/threads";
import { columnOf, isNamed, type SelectParts, type Tokens } from "./select-parts.js";

/** Aggregates whose result does not depend on the order in which SQLite reads the rows. */
const UNORDERED = ["COUNT", "SUM", "TOTAL", "AVG", "MIN", "MAX"];

/** The expressions that tell groups apart, none for an aggregate of all rows; undefined if groups cannot be computed alone. */
export function groupTermsOf(parts: SelectParts, aggregates: readonly string[]): Tokens[] | undefined {
  if (aggregates.some((name) => !UNORDERED.includes(name.toUpperCase()))) return undefined;
  // Under another collation, different texts are one group.
  if ([...parts.SELECT, ...parts.GROUP].some((token) => isWord(token, "COLLATE"))) return undefined;
  if (parts.sources.some(({ table }) => /\bCOLLATE\b/i.test(table.createSql))) return undefined;
  const items = itemsOf(parts.SELECT);
  if (items.some((item) => item.at(-1)?.text === "*")) return undefined;
  const terms = itemsOf(parts.GROUP).map((term) => resolved(withoutParentheses(term), items, parts));
  if (!terms.every((term) => term !== undefined)) return undefined;
  const spelled = (tokens: Tokens): string => tokens.map(({ text, start }) => (text === "?" ? start : text)).join(" ");
  const others = items.map(withoutAlias).filter((item) => !terms.some((term) => spelled(term) === spelled(item)));
  return [...others, parts.HAVING].some((tokens) => readsAnyRow(tokens, terms, parts)) ? undefined : terms;
}

/** GROUP BY may name a result column by its number or its alias. */
function resolved(term: Tokens, items: readonly Tokens[], { sources }: SelectParts): Tokens | undefined {
  const [first] = term;
  if (term.some((token) => columnOf([token], sources) !== undefined)) return term;
  if (first === undefined || term.length > 1 || first.kind === "string") return undefined;
  const alias = first.kind === "word" ? first.text : first.value;
  const item = first.kind === "number" ? items[Number(first.text) - 1] : items.find((it) => isNamed(it.at(-1), alias));
  return item === undefined ? undefined : withoutAlias(item);
}

function withoutAlias(item: Tokens): Tokens {
  return isWord(item.at(-2), "AS") ? item.slice(0, -2) : item;
}

/** A column outside of aggregates takes its value from any row of the group, unless the group's terms fix it. */
function readsAnyRow(tokens: Tokens, terms: readonly Tokens[], { sources }: SelectParts): boolean {
  const grouped = terms.flatMap((term) => columnOf(term, sources) ?? []);
  for (let at = 0; at < tokens.length; at++) {
    if (tokens[at + 1]?.text === "(") {
      const list = inside(tokens, at + 1);
      if (isWord(tokens[at], "FILTER", ...UNORDERED) && itemsOf(list).length <= 1) at += list.length + 2;
      continue;
    }
    const length = tokens[at + 1]?.text === "." ? 3 : 1;
    const found = columnOf(tokens.slice(at, at + length), sources);
    at += length - 1;
    if (found === undefined) continue;
    const isFixed = (name: string): boolean =>
      grouped.some((it) => it.source === found.source && it.column.name === name);
    if (!isFixed(found.column.name) && !found.source.table.key.every(isFixed)) return true;
  }
  return false;
}
