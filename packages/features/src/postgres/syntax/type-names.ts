/**
 * Parses a type name in a cast or a typed literal, such as `numeric(10, 2)` or `timestamp with time zone`, for the
 * PostgreSQL listener. Synonyms from standard SQL and SQLite are mapped to PostgreSQL's internal names, so `bigint`
 * becomes `int8`.
 */
import type { Cursor } from "./cursor.ts";
import type { TypeName } from "./tree.ts";

const SYNONYMS: ReadonlyMap<string, string> = new Map([
  ["int", "int4"],
  ["integer", "int4"],
  ["smallint", "int2"],
  ["bigint", "int8"],
  ["real", "float4"],
  ["float", "float8"],
  ["double", "float8"],
  ["decimal", "numeric"],
  ["boolean", "bool"],
  ["character", "char"],
  ["tinyint", "int2"],
  ["mediumint", "int4"],
  ["nvarchar", "text"],
  ["clob", "text"],
  ["blob", "bytea"],
]);

export function readTypeName(cursor: Cursor): TypeName {
  cursor.takeIf("pg_catalog", ".");
  const given = cursor.readName();
  let name = cursor.takeIf("varying") ? "varchar" : (SYNONYMS.get(given) ?? given);
  // Skip the second word of `double precision`.
  cursor.takeIf("precision");
  const modifier = (): number => {
    if (!/^\d{1,9}$/.test(cursor.peek()?.value ?? "")) throw cursor.unexpected();
    return Number(cursor.next().value);
  };
  const modifiers = cursor.peekWord() === "(" ? cursor.inParentheses(() => cursor.list(modifier)) : [];
  if (cursor.takeIf("with", "time", "zone")) name += "tz";
  cursor.takeIf("without", "time", "zone");
  return { name, modifiers, isArray: cursor.takeIf("[", "]") };
}
