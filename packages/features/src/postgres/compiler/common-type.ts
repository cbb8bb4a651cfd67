/**
 * Finds the type to which the PostgreSQL-to-SQLite compiler converts several values. That is needed for a comparison,
 * such as `a < b`, and for a choice between alternatives, such as CASE, `coalesce` or UNION. Two types are special:
 *
 * - `unknown` is a quoted literal, NULL or parameter, which adopts the type of the other values.
 * - `any` means "do not convert, and let SQLite's rules apply".
 */
import { sqlStateError } from "../refusals.ts";
import { isNumber, isTime, type Shape, type SqlType } from "../values/sql-types.ts";
import { coerce, scaleOf, type TypedSql, typeOf, convertsImplicitly } from "./typed.ts";

/** Text that PostgreSQL may read as a number or a time. */
const MAY_BE_NUMBER_OR_TIME = /\d|^\s*([-+]?inf(inity)?|nan|now|today|tomorrow|yesterday|epoch)\s*$/i;

/** What the compiler knows about a value: its type, and for a literal its text (`literal`, which is null for NULL). */
type ValueInfo = Omit<TypedSql, "sql">;

const YEAR_OR_MONTH = /^\d{4}(-\d\d)?$/;

/** Returns the type that all values convert to, or `unknown` if no value has a type yet. Throws if no type fits. */
export function commonType(values: readonly ValueInfo[], use: "comparison" | "choice" = "choice"): SqlType {
  const isComparison = use === "comparison";
  // Queries written for SQLite may mix text with numbers or times. Leave the supported mixtures to SQLite.
  if (isComparison ? isSqliteStyleComparison(values) : isSqliteStyleChoice(values)) return "any";
  // Go through the types from left to right. `common` fits all the values so far.
  return values.map(typeOf).reduce((common, type) => {
    if (type === "unknown") return common;
    // In `text_column < now()`, the text is read as a time, whichever side it is on.
    if (isComparison && isTime(type) && isTextOrAny(common)) return type;
    if (isComparison && isTime(common) && isTextOrAny(type)) return common;
    if (common === "any" || type === "any") return "any";
    // Otherwise the wider type wins, such as a float over an integer.
    if (convertsImplicitly(common, type)) return type;
    if (convertsImplicitly(type, common)) return common;
    const cause = `the types ${common} and ${type} cannot be ${isComparison ? "compared" : "matched"}`;
    throw sqlStateError(isComparison ? "42883" : "42804", cause, "Cast one of them, as in value::text.");
  }, "unknown");
}

const isTextOrAny = (type: SqlType): boolean => type === "text" || type === "any";
const isNumberOrBool = (value: Shape): boolean => isNumber(typeOf(value)) || typeOf(value) === "bool";

/** Whether text is compared with a time or a number in a way that SQLite gets right without a conversion. */
function isSqliteStyleComparison(values: readonly ValueInfo[]): boolean {
  const hasTime = values.map(typeOf).some(isTime);
  // A time can be compared with `'2026'` or `'2026-03'` as text, because `'2026-03'` sorts just before `'2026-03-01'`.
  if (hasTime) return values.some(({ literal }) => YEAR_OR_MONTH.test(literal ?? ""));
  // The literal `''` has no type yet, but cannot become a number, so it counts as text.
  const texts = values.filter((value) => typeOf(value) === "text" || value.literal === "");
  const mixesTextAndNumbers = texts.length > 0 && values.some(isNumberOrBool);
  return mixesTextAndNumbers && texts.every(isComparableWithNumber);
}

/**
 * Whether this text may be compared with a number. It must be a stored column, a JSON member as in
 * `meta ->> 'cpus' > 2`, or the empty string as in `cpus <> ''`. SQLite would consider any other text, even '1',
 * greater than every number.
 */
function isComparableWithNumber(text: ValueInfo): boolean {
  // The compiler sets `loose` on text only if the text comes from a column or a JSON member.
  const isColumnOrJsonMember = text.loose !== undefined;
  return isColumnOrJsonMember || text.literal === "";
}

/** Whether alternative values mix text with numbers or times, as in `coalesce(cpus, 'none')`. */
function isSqliteStyleChoice(values: readonly ValueInfo[]): boolean {
  const types = values.map(typeOf);
  if (types.includes("text")) return values.some(isNumberOrBool) || types.some(isTime);
  // A quoted literal is not `text` yet. `'5'` can adopt a numeric type, whereas `'none'` cannot.
  const hasWord = values.some(({ literal }) => typeof literal === "string" && !MAY_BE_NUMBER_OR_TIME.test(literal));
  return hasWord && types.some((type) => isNumber(type) || isTime(type));
}

/**
 * Describes a result that may be any one of these values. It keeps each property that all non-NULL values share:
 * - `scale`: the number of decimal places.
 * - `loose: "member"`: the text comes from a JSON member.
 * - `isElapsed`: the value is the difference of two times.
 */
export function commonShape(values: readonly ValueInfo[]): ValueInfo {
  const nonNullValues = values.filter(({ literal }) => literal !== null);
  const scales = new Set(nonNullValues.map(scaleOf));
  const scale = scales.size === 1 ? [...scales][0] : undefined;
  const type = commonType(values);
  const loose = type === "text" && nonNullValues.every((it) => it.loose === "member") ? "member" : undefined;
  return { type, loose, scale, isElapsed: nonNullValues.every(({ isElapsed }) => isElapsed === true) };
}

/** Compiles a choice such as CASE. It converts the values to their common type, and `write` combines their SQL. */
export function combineInCommonType(values: readonly TypedSql[], write: (sqls: string[]) => string): TypedSql {
  const shape = commonShape(values);
  const type = shape.type === "unknown" ? "text" : shape.type;
  return { ...shape, type, sql: write(values.map((value) => coerce(value, type).sql)) };
}
