/**
 * Converts the `-p` values of `patina query` and `patina exec` from command-line text into typed SQL parameters. `null`
 * becomes NULL, a value in JSON quotes is text, and a plain number is a number. Some numbers would lose their
 * spelling: `007` therefore always stays text, and `1.10` does if it is stored in or compared with a text column.
 */
import { LongNumber, type PatinaClient } from "@patina/api/client";
import { AppError, exactInteger, exactReal, plainNumber } from "@patina/base";
import { API } from "@patina/contract";
import type { Token } from "@patina/database";

/** Stands for a value such as `1.10`, whose type only the schema can decide. */
const DEPENDS_ON_COLUMN = Symbol("depends on the column");
const DECIMAL_WITHOUT_LEADING_ZEROS = /^-?(0|[1-9]\d*)(\.\d+)?$/;

/**
 * Converts in two stages. This call needs no agent, and throws `bad-request` for invalid quotes. The returned function
 * settles values such as `1.10`, if there are any, by fetching the region's schema from `client`. A query across
 * regions goes through a router and has no such client, so those values then throw `bad-request`.
 */
export function parametersOf(
  sql: string,
  texts: readonly string[] = [],
): (client: PatinaClient | undefined) => Promise<unknown[]> {
  const values = texts.map(evidentValue);
  return async (client) => {
    if (!values.includes(DEPENDS_ON_COLUMN)) return values;
    if (client === undefined) {
      const text = texts[values.indexOf(DEPENDS_ON_COLUMN)];
      throw new AppError("bad-request", `a router cannot tell whether ${text} is a number or text`, {
        hint: `Write it as text, '"${text}"', or into the statement as a number.`,
      });
    }
    const schema = await client.call(API.getSchema);
    const textPositions = await textParameters(sql, schema.sql);
    return texts.map((text, i) => {
      if (values[i] !== DEPENDS_ON_COLUMN) return values[i];
      const isForTextColumn = textPositions.has(i + 1); // SQL counts parameters from 1.
      return isForTextColumn ? text : numberOf(text);
    });
  };
}

/**
 * Converts a value whose type is clear without the schema. Returns `DEPENDS_ON_COLUMN` for a number that would
 * not print back the same.
 */
function evidentValue(text: string): unknown {
  if (text === "null") return null;
  if (DECIMAL_WITHOUT_LEADING_ZEROS.test(text)) return plainNumber(text) ?? DEPENDS_ON_COLUMN;
  if (!/^".*"$/.test(text)) return text;
  try {
    return JSON.parse(text) as unknown;
  } catch (cause) {
    throw new AppError("bad-request", `the parameter ${text} starts with a quote but is not a JSON string`, {
      cause,
      hint: 'Write a quote within it as \\".',
    });
  }
}

function numberOf(text: string): bigint | number | LongNumber {
  // The agent must see the point of `2.0`, which makes it a real in arithmetic.
  if (/\.0+$/.test(text) && Number.isSafeInteger(Number(text))) return new LongNumber(text);
  const number = exactInteger(text) ?? (text.includes(".") ? exactReal(text) : undefined);
  if (number !== undefined) return number;
  throw new AppError("bad-request", `the parameter ${text} is too large or too precise to be sent as a number`, {
    hint: `Round it, or send it as text: '"${text}"'.`,
  });
}

/**
 * Returns the 1-based positions of the parameters that are stored in a text column or compared with one, such as 1 and
 * 3 in `UPDATE machines SET role = ?, cpus = ? WHERE app = ?`. The statement is only tokenised, and columns are matched
 * by name.
 */
async function textParameters(sql: string, schemaSql: string): Promise<Set<number | undefined>> {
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
