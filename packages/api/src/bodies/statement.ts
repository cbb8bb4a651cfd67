/**
 * Parses the SQL statements in the bodies of queries and transactions, and converts their JSON parameters to SQLite
 * values. For compatibility, a statement can have any of the forms that Corrosion's clients send:
 *   `"SQL"` · `["SQL", [positional…]]` · `["SQL", {named}]` · `{"query": "SQL", "params": […], "named_params": {…}}`
 */
import { AppError, quoted, type SqlValue, type Statement } from "@patina/base";
import { API, type Body } from "@patina/contract";
import type { Context } from "hono";
import { validateBody, mismatch } from "./declared-body.ts";
import { LongNumber, parseStatementsExactly, stringifyExactly, WholeReal } from "./exact-json.ts";
import { jsonBody } from "./json-body.ts";
import type { ListLimit } from "./json-limits.ts";

/** The most statements in one transaction. This is twice the number of rows that a transaction may change. */
const STATEMENTS_MAX = 100_000;

export const STATEMENT_LIST: ListLimit = {
  itemsMax: STATEMENTS_MAX,
  appliesAt: (depth) => depth === 1, // A parameter may be a longer list.
  refusal: () =>
    new AppError("transaction-too-large", `the transaction has more than ${STATEMENTS_MAX} statements`, {
      hint: "Split it into smaller transactions.",
    }),
};

/** Reads the body of a request for `parseStatement` or `parseTransaction`. */
export async function statementsBody(c: Context, lists?: ListLimit): Promise<unknown> {
  return jsonBody(c, lists, parseStatementsExactly);
}

/** Throws `bad-request` unless the body is one statement. */
export function parseStatement(body: unknown, parametersMax: number): Statement {
  return toStatement(validateBody(API.query, body), parametersMax);
}

/** Throws `bad-request` unless the body is a list of at least one statement. */
export function parseTransaction(body: unknown, parametersMax: number): Statement[] {
  // The statements are validated one at a time, because validating the whole list would describe every mistake in it.
  // `validateBody` gets only a body that is empty or not a list, in order to throw the error for it.
  const items = Array.isArray(body) && body.length > 0 ? (body as unknown[]) : validateBody(API.transact, body);
  assertFewStatements(items.length);
  // With `typed`, each value is converted to the type of its target column, or rejected.
  return items.map((item, at) => ({ ...toStatement(statementAt(item, at), parametersMax), typed: true }));
}

/** Throws `transaction-too-large`. */
export function assertFewStatements(count: number): void {
  if (count <= STATEMENTS_MAX) return;
  const message = `the transaction has ${count} statements; at most ${STATEMENTS_MAX} are allowed`;
  throw new AppError("transaction-too-large", message, { hint: "Split it into smaller transactions." });
}

function statementAt(item: unknown, at: number): Body<typeof API.query> {
  const parsed = API.query.body().safeParse(item);
  if (parsed.success) return parsed.data;
  throw mismatch(API.transact, parsed.error, `\n  → at [${at}]`);
}

function toStatement(item: Body<typeof API.query>, parametersMax: number): Statement {
  if (typeof item === "string") return { sql: item, params: [] };
  const sql = Array.isArray(item) ? item[0] : item.query;
  const parameters = Array.isArray(item) ? (item[1] ?? []) : (item.params ?? item.named_params ?? []);
  const count = Array.isArray(parameters) ? parameters.length : Object.keys(parameters).length;
  if (count > parametersMax) {
    const message = `the statement has ${count} parameters; at most ${parametersMax} are allowed`;
    throw new AppError("bad-request", message, { hint: "Send several statements." });
  }
  if (Array.isArray(parameters)) return { sql, params: parameters.map(toParameter) };
  return { sql, params: namedParameters(parameters, toParameter) };
}

/** Converts named parameters, and removes their prefixes. Throws `bad-request` if two then have the same name. */
export function namedParameters(given: object, toValue: (value: unknown) => SqlValue): Record<string, SqlValue> {
  const named = new Map<string, SqlValue>();
  for (const [key, value] of Object.entries(given)) {
    const name = key.replace(/^[:@$]/, "");
    if (named.has(name))
      throw new AppError("bad-request", `two parameters are called ${quoted(name)}`, {
        hint: "Give each its own name.",
      });
    named.set(name, toValue(value));
  }
  return Object.fromEntries(named);
}

/**
 * Like `toSqlValue`, but rejects a number that SQLite cannot hold instead of passing it as text. A statement may
 * compare the parameter, and in SQLite any text is greater than any number. `2.0` stays a real, because only the
 * database can tell whether the statement computes with it.
 */
function toParameter(value: unknown): SqlValue {
  if (value instanceof WholeReal) return value.value;
  if (Array.isArray(value)) return toSqlValue(value.map((it: unknown) => (it instanceof WholeReal ? it.value : it)));
  if (!(value instanceof LongNumber)) return toSqlValue(value);
  // A `LongNumber` keeps a JSON number as its text. If that text survives the round trip through a double, nothing is
  // lost. For example, JavaScript writes 1e20 with all its zeros.
  if (String(Number(value.text)) === value.text) return Number(value.text);
  throw new AppError(
    "bad-request",
    `the parameter ${quoted(value.text)} cannot be stored as a number without rounding`,
    {
      hint: "Round it, or send it as text.",
    },
  );
}

/**
 * Converts a JSON value to a SQLite value. True becomes 1, a list of bytes becomes a blob, and objects and other lists
 * become JSON text. A number that SQLite cannot hold becomes text too, which its column then accepts or rejects.
 */
export function toSqlValue(value: unknown): SqlValue {
  if (value === null || value === undefined) return null;
  if (typeof value === "string" || typeof value === "bigint") return value;
  if (typeof value === "boolean") return value ? 1n : 0n;
  if (typeof value === "number") return Number.isSafeInteger(value) ? BigInt(value) : value;
  if (Array.isArray(value) && value.every((byte) => Number.isInteger(byte) && byte >= 0 && byte <= 255)) {
    return Uint8Array.from(value as number[]);
  }
  return stringifyExactly(value);
}
