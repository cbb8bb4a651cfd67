/** An expression in SQLite's SQL with its type in PostgreSQL's, and the conversions that need no cast. */
import type { SqlValue } from "@patina/base";
import { refusal } from "../refusals.js";
import { isNumber, isTime, itemOf, type Shape, type SqlType } from "../values/sql-types.js";
import { fromText } from "../values/text-forms.js";

export interface Typed extends Shape {
  /** Needs no parentheses around it. */
  readonly sql: string;
  /** The text of a string; null for NULL. */
  readonly literal?: string | null;
  /** Shared by all uses of a parameter. The first use that needs a type sets it. */
  readonly parameter?: { type: SqlType };
  /** A column of times as it is stored, which `sql` brings into one form. */
  readonly stored?: string;
  /**
   * May stand beside a number, with SQLite's meaning: a `column` of text, a `member` that `->>` took out of JSON, or a `number` that was
   * computed from text and may be an integer.
   */
  readonly loose?: "column" | "member" | "number" | undefined;
  /** A member with the type that it has in its JSON. A subquery passes on only the text. */
  readonly native?: string;
  /** An interval between two times. Others cannot be shown: PostgreSQL keeps their days apart from their hours. */
  readonly isElapsed?: boolean | undefined;
}

/** A numeric with more digits after its point counts as one whose digits are unknown. */
export const SCALE_MAX = 100;

/** Each type converts to those after it. SQLite's queries use a boolean as a number. */
const WIDENING: readonly (readonly SqlType[])[] = [
  ["bool", "regclass", "int8", "numeric", "float8"],
  ["date", "timestamp", "timestamptz"],
  ["json", "text"],
];

/** Text that PostgreSQL may read as a number or a time. */
const MAY_BE_TYPED = /\d|^\s*([-+]?inf(inity)?|nan|now|today|tomorrow|yesterday|epoch)\s*$/i;

export function sqlOf(value: SqlValue): string {
  if (typeof value === "string") return `'${value.replaceAll("'", "''")}'`;
  if (value instanceof Uint8Array) return `x'${Buffer.from(value).toString("hex")}'`;
  const text = String(value).replace("Infinity", "9e999");
  return text.startsWith("-") ? `(${text})` : text;
}

export function bool(sql: string): Typed {
  return { sql: `(${sql})`, type: "bool" };
}

export function typeOf(value: Shape & Pick<Typed, "parameter">): SqlType {
  return value.parameter?.type ?? value.type;
}

export function scaleOf(value: Shape): number | undefined {
  return value.type === "int8" ? 0 : value.scale;
}

export function widens(from: SqlType, to: SqlType): boolean {
  if (from === to || from === "unknown" || from === "any" || to === "any") return true;
  const [fromItem, toItem] = [itemOf(from), itemOf(to)];
  if (fromItem !== undefined && toItem !== undefined) return isNumber(fromItem) && widens(fromItem, toItem);
  return WIDENING.some((chain) => chain.includes(from) && chain.indexOf(from) < chain.indexOf(to));
}

/** Text converts to a time too, since SQLite's tables often keep times in columns of text. */
export function coerce(value: Typed, type: SqlType): Typed {
  const { sql, literal, parameter } = value;
  if (parameter?.type === "unknown") parameter.type = type;
  const from = typeOf(value);
  if (from === "unknown") return { sql: typeof literal === "string" ? sqlOf(fromText(literal, type)) : sql, type };
  if (from === type) return { ...value, type };
  if (isTime(type) && ["date", "text", "any"].includes(from)) return { sql: `patina_time(${sql}, '${type}')`, type };
  if (from === "any" && type === "text") return { sql: `CAST(${sql} AS TEXT)`, type };
  if (type === "any" && value.loose === "member") return { sql: value.native ?? `patina_scalar(${sql})`, type };
  if (widens(from, type)) return { sql, type, scale: scaleOf(value) };
  throw refusal("42804", `a value of type ${from} stands where ${type} is needed`, `Cast it, as in value::${type}.`);
}

/** Gives text to a value that nothing else gives a type. */
export function settled(value: Typed): Typed {
  const type = typeOf(value);
  return coerce(value, type === "unknown" ? "text" : type);
}

export function jsonAsText<Value extends Shape>(value: Value): Value {
  return value.type === "json" ? { ...value, type: "text" } : value;
}

export function condition(value: Typed): string {
  const type = typeOf(value);
  if (type === "text" && value.loose !== undefined) return `patina_number(${coerce(value, "any").sql})`;
  return isNumber(type) || type === "any" ? value.sql : coerce(value, "bool").sql;
}

/** The type that all values convert to; unknown if none has a type yet. */
export function commonType(values: readonly Omit<Typed, "sql">[], isComparison = false): SqlType {
  if (isComparison ? isLooseComparison(values) : isLooseChoice(values)) return "any";
  return values.map(typeOf).reduce((common, type) => {
    if (type === "unknown") return common;
    if (isComparison && [common, type].some((it) => it === "text" || it === "any")) {
      if (isTime(common) || isTime(type)) return isTime(type) ? type : common;
    }
    if (common === "any" || type === "any") return "any";
    if (widens(common, type)) return type;
    if (widens(type, common)) return common;
    const cause = `the types ${common} and ${type} cannot be ${isComparison ? "compared" : "matched"}`;
    throw refusal(isComparison ? "42883" : "42804", cause, "Cast one of them, as in value::text.");
  }, "unknown");
}

const isNumeric = (value: Shape): boolean => isNumber(typeOf(value)) || typeOf(value) === "bool";

/** Other text stays refused beside a number: SQLite would call it greater, whatever its digits. */
function isLooseComparison(values: readonly Omit<Typed, "sql">[]): boolean {
  // A year or a month sorts before its days.
  if (values.map(typeOf).some(isTime)) return values.some(({ literal }) => /^\d{4}(-\d\d)?$/.test(literal ?? ""));
  const texts = values.filter((value) => typeOf(value) === "text" || value.literal === "");
  return (
    values.some(isNumeric) &&
    texts.length > 0 &&
    texts.every(({ loose, literal }) => loose !== undefined || literal === "")
  );
}

/** As in `coalesce(cpus, 'none')`. */
function isLooseChoice(values: readonly Omit<Typed, "sql">[]): boolean {
  const types = values.map(typeOf);
  if (types.includes("text")) return values.some(isNumeric) || types.some(isTime);
  const hasWord = values.some(({ literal }) => typeof literal === "string" && !MAY_BE_TYPED.test(literal));
  return hasWord && types.some((type) => isNumber(type) || isTime(type));
}

/** What holds for a value that is any one of these. */
export function commonShape(values: readonly Omit<Typed, "sql">[]): Omit<Typed, "sql"> {
  const given = values.filter(({ literal }) => literal !== null);
  const scales = new Set(given.map(scaleOf));
  const scale = scales.size === 1 ? [...scales][0] : undefined;
  const type = commonType(values);
  const loose = type === "text" && given.every((it) => it.loose === "member") ? "member" : undefined;
  return { type, loose, scale, isElapsed: given.every(({ isElapsed }) => isElapsed === true) };
}

/** Converts the values to one type, and makes an expression that yields one of them. */
export function oneOf(values: readonly Typed[], write: (sqls: string[]) => string): Typed {
  const shape = commonShape(values);
  const type = shape.type === "unknown" ? "text" : shape.type;
  return { ...shape, type, sql: write(values.map((value) => coerce(value, type).sql)) };
}
