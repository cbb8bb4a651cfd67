/**
 * Parses JSON request bodies into SQL statements for clients of Corrosion, Fly.io's replicated SQLite service. It
 * follows Corrosion's rules: `2` is an integer but `2.0` is a real, and a parameter is either a plain value or a list
 * of bytes. Invalid bodies are rejected with Corrosion's status codes and error texts.
 */
import { isUtf8 } from "node:buffer";
import { assertFewStatements, defaultApiLimits, LongNumber, namedParameters, parseKeepingReals } from "@patina/api";
import { messageOf, shortened, type SqlValue, type Statement } from "@patina/base";
import { parse } from "lossless-json";
import { HttpError } from "./exchange.ts";
import { fullErrorText } from "./wording.ts";

/**
 * Invalid JSON is parsed a second time to describe the error as Corrosion would. That parser needs thirty times the
 * text's size in memory, so it is used only up to this length.
 */
const EXPLAINED_CHARS_MAX = 256 << 10;

export function parseJson(body: Buffer): unknown {
  const text = body.toString();
  try {
    if (!isUtf8(body)) throw new Error("invalid unicode code point");
    return parseKeepingReals(text);
  } catch (thrown) {
    const problem = thrown instanceof SyntaxError ? explainSyntaxError(text) : undefined;
    throw new HttpError(400, `Failed to parse the request body as JSON: ${shortened(problem ?? messageOf(thrown))}`);
  }
}

function explainSyntaxError(text: string): string | undefined {
  try {
    if (text.length <= EXPLAINED_CHARS_MAX) parse(text);
    return undefined;
  } catch (thrown) {
    return syntaxProblem(text, messageOf(thrown));
  }
}

/** Rewords a parser's "… at position N" as Corrosion's "… at line L column C". */
function syntaxProblem(text: string, message: string): string {
  const [, what = "", position] = /^(.*) at position (\d+)$/s.exec(message) ?? [];
  if (position === undefined) return message;
  const lines = text.slice(0, Number(position) + 1).split("\n");
  const kinds = { array: "a list", object: "an object", string: "a string" };
  const unfinishedValue = Object.entries(kinds).find(([word]) => what.toLowerCase().includes(word))?.[1] ?? "a value";
  const problem = Number(position) >= text.length ? `EOF while parsing ${unfinishedValue}` : what;
  return `${problem} at line ${lines.length} column ${lines.at(-1)?.length}`;
}

export function statementsOf(body: unknown): Statement[] {
  if (!Array.isArray(body))
    throw shapeError(`invalid type: ${isObject(body) ? "map" : "value"}, expected a sequence at line 1 column 0`);
  try {
    assertFewStatements(body.length);
  } catch (thrown) {
    throw new HttpError(413, fullErrorText(thrown));
  }
  return body.map(statementOf);
}

/** Accepts Corrosion's three forms: `"SQL"`, `["SQL", params]`, and an object with `query` and optional parameters. */
export function statementOf(body: unknown): Statement {
  if (typeof body === "string") return { sql: body, params: [] };
  const pair = isObject(body) ? [body["query"], body["params"] ?? body["named_params"] ?? []] : body;
  const [sql, rawParams] = Array.isArray(pair) && pair.length === 2 ? (pair as unknown[]) : [];
  if (typeof sql !== "string") throw invalidStatementError();
  const { parametersMax } = defaultApiLimits;
  if (Array.isArray(rawParams) && rawParams.length > parametersMax)
    throw shapeError(`a statement has at most ${parametersMax} parameters`);
  if (Array.isArray(rawParams)) return { sql, params: rawParams.map(valueOf) };
  if (!isObject(rawParams)) throw invalidStatementError();
  return { sql, params: namedParameters(rawParams, valueOf) };
}

export function tablesOf(body: unknown): string[] {
  const tables = isObject(body) ? body["tables"] : undefined;
  if (Array.isArray(tables) && tables.every((name) => typeof name === "string")) return tables;
  throw shapeError("expected the field `tables` with a list of names");
}

function valueOf(value: unknown): SqlValue {
  if (value === null || typeof value === "string") return value;
  // The parser returns only integers as plain numbers. Reals and long integers keep their text, in a `LongNumber`.
  if (typeof value === "number" || typeof value === "boolean") return BigInt(value);
  if (value instanceof LongNumber) return numberOf(value.text);
  const isByte = (item: unknown): boolean => typeof item === "number" && item >= 0 && item <= 255;
  if (Array.isArray(value) && value.every(isByte)) return Uint8Array.from(value as number[]);
  throw invalidStatementError();
}

/** Returns a `bigint` for an integer that fits SQLite's 64 bits, and otherwise a floating-point number. */
function numberOf(digits: string): bigint | number {
  const integer = /^-?\d{1,19}$/.test(digits) ? BigInt(digits) : undefined;
  return integer !== undefined && BigInt.asIntN(64, integer) === integer ? integer : Number(digits);
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof LongNumber);
}

function invalidStatementError(): HttpError {
  return shapeError("data did not match any variant of untagged enum Statement");
}

function shapeError(problem: string): HttpError {
  return new HttpError(422, `Failed to deserialize the JSON body into the target type: ${problem}`);
}
