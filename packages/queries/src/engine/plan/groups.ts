/**
 * Decides whether a live query (a SQL subscription) with GROUP BY or aggregates can be updated one group at a time.
 * That is allowed only if computing a group alone gives the same row as running the full query. For example,
 * `group_concat` does not qualify, because its result depends on the order in which SQLite reads the rows.
 */
import { tokensInParentheses, isWord, splitAtCommas, withoutParentheses } from "@patina/database/threads";
import { columnOf, isNamed, type SelectParts, type Source, type SourceColumn, type Tokens } from "./select-parts.ts";

/** Aggregates whose result does not depend on the order in which SQLite reads the rows. */
const ORDER_INDEPENDENT = ["COUNT", "SUM", "TOTAL", "AVG", "MIN", "MAX"];

/**
 * Returns the GROUP BY expressions (_terms_), or an empty list for an aggregate of all rows. Returns undefined if
 * groups cannot be computed separately.
 */
export function groupTermsOf(query: SelectParts, aggregates: readonly string[]): Tokens[] | undefined {
  if (aggregates.some((name) => !ORDER_INDEPENDENT.includes(name.toUpperCase()))) return undefined;
  // Under a collation such as NOCASE, different texts form one group, so a text would not identify its group.
  if ([...query.SELECT, ...query.GROUP].some((token) => isWord(token, "COLLATE"))) return undefined;
  if (query.sources.some(({ table }) => /\bCOLLATE\b/i.test(table.createSql))) return undefined;

  const resultColumns = splitAtCommas(query.SELECT);
  const selectsAllColumns = resultColumns.some((item) => item.at(-1)?.text === "*");
  if (selectsAllColumns) return undefined;
  const terms = splitAtCommas(query.GROUP).map((term) => resolveTerm(withoutParentheses(term), resultColumns, query));
  if (!terms.every((term) => term !== undefined)) return undefined;

  // In `SELECT app, state FROM machines GROUP BY app`, SQLite takes `state` from any row of the group, and might choose
  // another row when the group is computed alone.
  const termTexts = terms.map(comparableText);
  const ungrouped = resultColumns.map(withoutAlias).filter((item) => !termTexts.includes(comparableText(item)));
  const isArbitrary = [...ungrouped, query.HAVING].some((expression) => readsArbitraryRow(expression, terms, query));
  return isArbitrary ? undefined : terms;
}

/** Two `?` are different parameters, so each is represented by its position. */
function comparableText(expression: Tokens): string {
  return expression.map(({ text, start }) => (text === "?" ? start : text)).join(" ");
}

/**
 * Returns the expression that a GROUP BY term stands for, because a term may name a result column by its number or
 * alias. After `SELECT lower(app) AS name`, both `GROUP BY 1` and `GROUP BY name` stand for `lower(app)`.
 */
function resolveTerm(term: Tokens, resultColumns: readonly Tokens[], { sources }: SelectParts): Tokens | undefined {
  const [first] = term;
  if (term.some((token) => columnOf([token], sources) !== undefined)) return term;
  // A term without a column must be a single number or alias. Anything else is not supported.
  if (first === undefined || term.length > 1 || first.kind === "string") return undefined;
  const alias = first.kind === "word" ? first.text : first.value;
  const item =
    first.kind === "number"
      ? resultColumns[Number(first.text) - 1]
      : resultColumns.find((it) => isNamed(it.at(-1), alias));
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
  const groupedColumns = terms.flatMap((term) => columnOf(term, sources) ?? []);
  return columnsOutsideAggregates(tokens, sources).some(({ source, column }) => {
    const isGroupedBy = (name: string): boolean =>
      groupedColumns.some((grouped) => grouped.source === source && grouped.column.name === name);
    return !isGroupedBy(column.name) && !source.table.key.every(isGroupedBy);
  });
}

/** For `upper(m.app) || sum(port)`, returns only `m.app`. */
function columnsOutsideAggregates(tokens: Tokens, sources: readonly Source[]): SourceColumn[] {
  const columns: SourceColumn[] = [];
  let at = 0;
  while (at < tokens.length) {
    const nextText = tokens[at + 1]?.text;
    if (nextText === "(") {
      const argumentTokens = tokensInParentheses(tokens, at + 1);
      // With several arguments, `min` and `max` are ordinary functions.
      const isAggregate =
        isWord(tokens[at], "FILTER", ...ORDER_INDEPENDENT) && splitAtCommas(argumentTokens).length <= 1;
      const callLength = argumentTokens.length + 3; // With the name and both parentheses.
      at += isAggregate ? callLength : 1;
    } else {
      const nameLength = nextText === "." ? 3 : 1; // A qualified column, such as `m.app`, has three tokens.
      const column = columnOf(tokens.slice(at, at + nameLength), sources);
      if (column !== undefined) columns.push(column);
      at += nameLength;
    }
  }
  return columns;
}
