/**
 * SQLite's meaning for text in the place of a number, and the reverse. PostgreSQL rejects such a query, so none of its answers is changed.
 * Clients that were written for the SQL of the other listeners rely on it.
 */
import { isNumber, isTime } from "../values/sql-types.js";
import { coerce, type Typed, typeOf } from "./typed.js";

const OF_TEXT =
  /^(operator i?like|substr|substring|length|octet_length|replace|lower|upper|[blr]trim|instr|unicode|string_agg)$/;
const OF_NUMBER =
  /^(sum|avg|median|abs|round|trunc|ceil|ceiling|floor|sign|sqrt|ln|log\d*|exp|pow|power|to_timestamp)$/;

/** Text that is no number fails the query. SQLite would take its first digits, and so subtract two times by their years. */
export function asNumber(value: Typed): Typed {
  if (typeOf(value) === "text")
    return { sql: `patina_number(${coerce(value, "any").sql})`, type: "any", loose: "number" };
  return value.loose === "number" ? { ...value, type: "any" } : value;
}

/** A number or a time as it is stored, which converts to text. */
export function asStored(value: Typed): Typed {
  const type = typeOf(value);
  return isNumber(type) || isTime(type) ? { sql: value.stored ?? value.sql, type: "any" } : value;
}

export function argumentsFor(name: string, args: readonly Typed[]): readonly Typed[] {
  const [first, ...rest] = args;
  if (first === undefined) return args;
  if (OF_TEXT.test(name)) return [asStored(first), ...(name.startsWith("substr") ? rest : rest.map(asStored))];
  if (!OF_NUMBER.test(name)) return args;
  const number = asNumber(first);
  // SQLite rounds a half away from zero, as PostgreSQL does for a numeric.
  return [name === "round" && number !== first ? coerce(number, "numeric") : number, ...rest];
}

/** A view's column that uses a member or text as a number has no type in PostgreSQL, so it shows what SQLite computes. */
export function inView(value: Typed): Typed {
  return /patina_(member_value|number)\(/.test(value.sql) ? { sql: value.sql, type: "any" } : value;
}
