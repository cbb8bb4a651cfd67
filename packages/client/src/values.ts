/**
 * Converts JavaScript values into the SQL parameters, JSON and URLs that the client sends to an agent. A value either
 * keeps its meaning, or is rejected before anything is sent. `JSON.stringify`, by contrast, would silently turn `NaN`
 * into null and a `Map` into an empty object.
 */
import { PatinaError } from "./patina-error.ts";

export type Statement = readonly [sql: string, values: readonly unknown[]];

/** More deeply nested values are rejected, because they are usually circular. */
const DEPTH_MAX = 100;

/** Matches any whitespace and SQL comments. */
const GAP = String.raw`(?:\s|--[^\n]*\n|/\*(?:[^*]|\*(?!/))*\*/)*`;
/** These match the SQL before and after a value that is the whole content of `IN (…)`. */
const LIST_START = new RegExp(String.raw`\bIN${GAP}\(${GAP}$`, "i");
const LIST_END = new RegExp(String.raw`^${GAP}\)`);

/**
 * The statements built so far. A statement is an array, so one that is nested in another would be mistaken for a list,
 * and match no row.
 */
const statements = new WeakSet<object>();

/**
 * Builds a statement from a tagged template. Values become parameters, so that they cannot change the statement. A list
 * in `IN (…)` becomes one parameter for each item.
 */
export function statementOf(sql: readonly (string | undefined)[], values: readonly unknown[]): Statement {
  // A tagged template has undefined in place of any piece of text with an invalid escape sequence.
  if (sql.includes(undefined)) {
    const hint = "Write each backslash twice, or pass the text as a value.";
    throw new PatinaError("bad-request", "the statement has an escape that JavaScript cannot read", {
      status: 400,
      hint,
    });
  }
  if (values.some((value) => Array.isArray(value) && statements.has(value))) {
    const hint = "Write the whole statement in one template.";
    throw new PatinaError("bad-request", "a statement cannot be a value of another one", { status: 400, hint });
  }
  // Each value stands between `sql[i]` and `sql[i + 1]`.
  const parameterLists = values.map((value, i): readonly unknown[] => {
    const isInList = Array.isArray(value) && LIST_START.test(sql[i] ?? "") && LIST_END.test(sql[i + 1] ?? "");
    return isInList ? Array.from(value) : [value];
  });
  const piecesWithPlaceholders = sql.map((text = "", i) => text + (parameterLists[i] ?? []).map(() => "?").join());
  const statement = [piecesWithPlaceholders.join(""), parameterLists.flat()] as const;
  statements.add(statement);
  return statement;
}

/** Throws `bad-request`. As in `JSON.stringify`, a property that is undefined is left out. */
export function jsonOf(value: unknown, depth = 0): string {
  if (typeof value === "string" && /\p{Surrogate}/u.test(value)) throw refused("text with half of a surrogate pair");
  if (value === null || typeof value === "string" || typeof value === "boolean") return JSON.stringify(value);
  if (typeof value === "bigint") return String(value);
  if (typeof value === "number") return numberJsonOf(value);
  if (typeof value !== "object") throw refused(value === undefined ? "undefined" : `a ${typeof value}`);
  if (depth > DEPTH_MAX) throw refused(`an object with more than ${DEPTH_MAX} levels`);
  return objectJsonOf(value, (part) => jsonOf(part, depth + 1));
}

/**
 * Writes a large integer with its exact digits. JavaScript would round the last digits to zeros, which an agent would
 * take literally.
 */
function numberJsonOf(value: number): string {
  if (!Number.isFinite(value)) throw refused(String(value));
  return Number.isInteger(value) && Math.abs(value) < 2 ** 63 ? String(BigInt(value)) : JSON.stringify(value);
}

function objectJsonOf(value: object, partJson: (part: unknown) => string): string {
  const kind = Object.prototype.toString.call(value).slice("[object ".length, -1);
  if (kind === "Uint8Array") return `[${(value as Uint8Array).join()}]`;
  if (kind === "ArrayBuffer") return `[${new Uint8Array(value as ArrayBuffer).join()}]`;
  if (Array.isArray(value)) return `[${Array.from(value, (item) => partJson(item)).join()}]`;
  if (kind === "Date" && Number.isNaN(Number(value))) throw refused("an invalid Date");
  if ("toJSON" in value && typeof value.toJSON === "function") return partJson((value.toJSON as () => unknown)());
  if (kind !== "Object") throw refused(`a ${kind}`);
  const defined = Object.entries(value).filter(([, part]) => part !== undefined);
  return `{${defined.map(([name, part]) => `${JSON.stringify(name)}:${partJson(part)}`).join()}}`;
}

/** Encodes a name as a path segment. Throws `bad-request` for names that URL normalisation would remove. */
export function segmentOf(name: string): string {
  if (name !== "" && name !== "." && name !== "..") return encodeURIComponent(name);
  throw new PatinaError("bad-request", `no URL can name ${JSON.stringify(name)}`, {
    status: 400,
    hint: "Check the name.",
  });
}

/** Encodes a row's key as a query string. Throws `bad-request` for values that have no text form. */
export function keyQueryOf(key: object): string {
  const texts = Object.entries(key).map(([column, value]): [string, string] => {
    const json = jsonOf(value);
    if (value === null || /^[[{]/.test(json)) {
      throw new PatinaError("bad-request", `get cannot look up ${column} by null, bytes, a list or an object`, {
        status: 400,
        hint: "Read the row with query.",
      });
    }
    if (typeof value === "boolean") return [column, value ? "1" : "0"];
    return [column, json.startsWith('"') ? (JSON.parse(json) as string) : json];
  });
  return new URLSearchParams(texts).toString();
}

function refused(what: string): PatinaError {
  return new PatinaError("bad-request", `${what} cannot be sent as a value`, {
    status: 400,
    hint: "Pass text, a finite number, a bigint, a boolean, null, a Date, a Uint8Array, or lists and plain objects of these.",
  });
}
