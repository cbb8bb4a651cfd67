/**
 * Finds the `?` parameters of an SQL statement that belong to a text column. `patina query` and `patina exec` need this
 * to decide whether `-p 1.10` is the text "1.10" or the number 1.1. For example, in
 * `UPDATE machines SET role = ?, cpus = ? WHERE app = ?`, parameter 1 is stored in a text column, and parameter 3 is
 * compared with one. The statement is only tokenised, and columns are matched by name.
 */
import type { Token } from "@patina/database";

/** Returns the 1-based positions of the parameters that are stored in a text column or compared with one. */
export async function textParameters(sql: string, schemaSql: string): Promise<Set<number | undefined>> {
  // This package is loaded on demand, because loading it takes as long as the rest of the command.
  const { assignmentsOf, kindOf, nameOf, numberParameters, parseSchema, tokenize } = await import("@patina/database");
  const tokens = tokenize(sql);
  const mentioned = new Set(tokens.map((token) => nameOf(token)?.toLowerCase()));
  const { tables, views } = parseSchema(schemaSql);
  const isMentioned = ({ name }: { readonly name: string }): boolean => mentioned.has(name.toLowerCase());
  // A view may read any table, so all tables count if the statement mentions a view.
  const columns = (views.some(isMentioned) ? tables : tables.filter(isMentioned)).flatMap((table) => table.columns);
  // The kind `other` covers declared types such as UUID, which also hold text.
  const isText = (name = ""): boolean =>
    columns.some((it) => it.name.toLowerCase() === name.toLowerCase() && ["text", "other"].includes(kindOf(it)));
  // An INSERT without a column list fills these columns.
  const insertableColumns = (table: string): string[] => {
    const tableColumns = tables.find(({ name }) => name.toLowerCase() === table.toLowerCase())?.columns ?? [];
    return tableColumns.filter(({ isGenerated }) => !isGenerated).map(({ name }) => name);
  };
  // A token counts only if it is the column's whole value: `role = ?`, but not `role = ? + 1`.
  const storedTokens = assignmentsOf(tokens, insertableColumns)
    .filter(({ column, expression }) => expression.length === 1 && isText(column))
    .flatMap(({ expression }) => expression);
  const comparedTokens = tokens.filter(
    ({ kind }, i) => kind === "parameter" && isText(nameOf(comparedWith(tokens, i))),
  );
  const { numberOf: positions } = numberParameters(tokens);
  return new Set([...storedTokens, ...comparedTokens].map((token) => positions.get(token)));
}

/**
 * Finds the token that the parameter at index `at` is compared with: `name` in `name = ?`, `name NOT IN (?, ?)` or `? =
 * name`.
 */
function comparedWith(tokens: readonly Token[], at: number): Token | undefined {
  const isOperator = (i: number): boolean => /^([=<>!]|IS|NOT|IN|LIKE|GLOB)$/.test(tokens[i]?.value ?? "");
  // Search to the right if an operator follows the parameter, and otherwise to the left.
  const step = isOperator(at + 1) ? 1 : -1;
  let i = at + step;
  // From the last `?` of `name IN (?, ?)`, step back over each comma with its item, and then over the parenthesis.
  while (tokens[i]?.text === ",") i -= 2;
  if (tokens[i]?.text === "(") i--;
  if (!isOperator(i)) return undefined;
  // An operator can consist of several tokens, as `NOT IN` does.
  while (isOperator(i)) i += step;
  return tokens[i];
}
