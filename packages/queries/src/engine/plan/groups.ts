/**
 * Decides whether a live query (a SQL subscription) with GROUP BY or aggregates can be updated one group at a time.
 * That is allowed only if computing a group alone gives the same row as running the full query. For example,
 * `group_concat` does not qualify, because its result depends on the order in which SQLite reads the rows.
 */
import { inside, isWord, itemsOf, withoutParentheses } from "@patina/database/threads";
import { columnOf, isNamed, type SelectParts, type Tokens } from "./select-parts.js";

/** Aggregates whose result does not depend on the order in which SQLite reads the rows. */
const UNORDERED = ["COUNT", "SUM", "TOTAL", "AVG", "MIN", "MAX"];

/**
 * Returns the GROUP BY expressions (_terms_), or an empty list for an aggregate of all rows. Returns undefined if
 * groups cannot be computed separately.
 */
export function groupTermsOf(parts: SelectParts, aggregates: readonly string[]): Tokens[] | undefined {
  if (aggregates.some((name) => !UNORDERED.includes(name.toUpperCase()))) return undefined;
  // Under a collation such as NOCASE, different texts form one group, so a text would not identify its group.
  if ([...parts.SELECT, ...parts.GROUP].some((token) => isWord(token, "COLLATE"))) return undefined;
  if (parts.sources.some(({ table }) => /\bCOLLATE\b/i.test(table.createSql))) return undefined;
  const items = itemsOf(parts.SELECT);
  if (items.some((item) => item.at(-1)?.text === "*")) return undefined;
  const terms = itemsOf(parts.GROUP).map((term) => resolveTerm(withoutParentheses(term), items, parts));
  if (!terms.every((term) => term !== undefined)) return undefined;
  // Two `?` are different parameters, so each is represented by its position.
  const spelled = (tokens: Tokens): string => tokens.map(({ text, start }) => (text === "?" ? start : text)).join(" ");
  const ungroupedItems = items
    .map(withoutAlias)
    .filter((item) => !terms.some((term) => spelled(term) === spelled(item)));
  return [...ungroupedItems, parts.HAVING].some((tokens) => readsArbitraryRow(tokens, terms, parts))
    ? undefined
    : terms;
}

/**
 * Returns the expression that a GROUP BY term stands for, because a term may name a result column by its number or
 * alias.
 */
function resolveTerm(term: Tokens, items: readonly Tokens[], { sources }: SelectParts): Tokens | undefined {
  const [first] = term;
  if (term.some((token) => columnOf([token], sources) !== undefined)) return term;
  // A term without a column must be a single number or alias. Anything else is not supported.
  if (first === undefined || term.length > 1 || first.kind === "string") return undefined;
  const alias = first.kind === "word" ? first.text : first.value;
  const item = first.kind === "number" ? items[Number(first.text) - 1] : items.find((it) => isNamed(it.at(-1), alias));
  return item === undefined ? undefined : withoutAlias(item);
}

function withoutAlias(item: Tokens): Tokens {
  return isWord(item.at(-2), "AS") ? item.slice(0, -2) : item;
}

/**
 * Whether the expression takes a value from an arbitrary row of the group. A column outside an aggregate does so,
 * unless the query groups by that column, or by its table's whole primary key.
 */
function readsArbitraryRow(tokens: Tokens, terms: readonly Tokens[], { sources }: SelectParts): boolean {
  const grouped = terms.flatMap((term) => columnOf(term, sources) ?? []);
  for (let at = 0; at < tokens.length; at++) {
    if (tokens[at + 1]?.text === "(") {
      const list = inside(tokens, at + 1);
      // Skip an aggregate's arguments. With several arguments, `min` and `max` are ordinary functions.
      if (isWord(tokens[at], "FILTER", ...UNORDERED) && itemsOf(list).length <= 1) at += list.length + 2;
      continue;
    }
    // A qualified column, such as `m.app`, has three tokens.
    const length = tokens[at + 1]?.text === "." ? 3 : 1;
    const found = columnOf(tokens.slice(at, at + length), sources);
    at += length - 1;
    if (found === undefined) continue;
    const isGroupedBy = (name: string): boolean =>
      grouped.some((it) => it.source === found.source && it.column.name === name);
    if (!isGroupedBy(found.column.name) && !found.source.table.key.every(isGroupedBy)) return true;
  }
  return false;
}
