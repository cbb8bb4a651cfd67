/**
 * Compiles a PostgreSQL function call by looking it up in the table of signatures. A signature lists the types that a
 * function `takes`, its result type, and a template of SQLite SQL. For example, `position(text, text)` has the template
 * `instr($2, $1)`. A `TypedSql` is a compiled expression: its SQLite SQL with its PostgreSQL type.
 *
 * An exact match of the argument types is preferred, then implicit widening (such as an integer to a float), and
 * finally reading text as a timestamp or as JSON.
 */
import { unsupported } from "../refusals.ts";
import type { Call } from "../syntax/tree.ts";
import type { SqlType } from "../values/sql-types.ts";
import { jsonText } from "./casts.ts";
import { type Signature, SIGNATURES } from "./signatures.ts";
import { coerce, SCALE_MAX, withDefaultType, type TypedSql, typeOf, convertsImplicitly } from "./typed.ts";

/**
 * A compiled call. For an aggregate, `sql` still has the placeholder `(#)`, and `aggregated` holds the arguments for
 * it.
 */
export type CompiledCall = TypedSql & { readonly aggregated?: readonly string[] };

type TypeTest = (from: SqlType, to: SqlType) => boolean;

/** A parameter that accepts every type. It differs from `any`, which is the type of a value without a declared type. */
const WILDCARD = "*";
const MICROSECOND_DIGITS = 6;

/** Converts a call's arguments to the types of the signature that fits them, and fills in that signature's SQL. */
export function compileBySignature(call: Call, given: readonly TypedSql[]): CompiledCall {
  const { takes, result, sql } = signatureFor(call.name, given.map(typeOf));
  const args = given.map((arg, i) => {
    const type = parameterType(takes, i);
    if (type === "json" && typeOf(arg) === "text") return { sql: jsonText(arg.sql), type };
    return type === WILDCARD ? withDefaultType(arg) : coerce(arg, type);
  });
  const sqls = args.map((arg) => arg.sql);
  const [first] = given.map(withDefaultType);
  const resultType = resultTypeOf(call, result, first);
  const isAggregate = sql.includes("(#)");
  if (isAggregate) return { ...resultType, sql, aggregated: sqls };
  return { ...resultType, sql: fillTemplate(sql, sqls) };
}

/**
 * The declared result `same` copies the first argument's type with its details: the number of decimal places (`scale`),
 * and whether an interval is the difference of two times (`isElapsed`).
 */
function resultTypeOf(call: Call, declared: Signature["result"], first: TypedSql | undefined): Omit<TypedSql, "sql"> {
  if (declared === "same") return { type: first?.type ?? "text", scale: first?.scale, isElapsed: first?.isElapsed };
  return { type: declared, scale: decimalPlacesOf(call), isElapsed: false };
}

/** Replaces `$1` with the first argument, `$2` with the second, and `$*` with all arguments. */
function fillTemplate(template: string, argumentSqls: readonly string[]): string {
  return template.replace(/\$(\d|\*)/g, (_, position: string) => {
    const numberedArgument = position === "*" ? undefined : argumentSqls[Number(position) - 1];
    return numberedArgument ?? argumentSqls.join();
  });
}

/** Returns the number of decimal places in a call's result, or undefined if the query's text does not determine it. */
function decimalPlacesOf({ name, args: [first, second] }: Call): number | undefined {
  if (name === "extract") {
    const isInSeconds = first?.kind === "string" && /^(epoch|second)$/i.test(first.text);
    return isInSeconds ? MICROSECOND_DIGITS : 0;
  }
  if (!/^(round|trunc|ceil|ceiling|floor|sign)$/.test(name)) return undefined;
  if (second === undefined) return 0;
  return second.kind === "number" && Number(second.text) <= SCALE_MAX ? Number(second.text) : undefined;
}

function signatureFor(name: string, types: readonly SqlType[]): Signature {
  const signatures = SIGNATURES.get(name);
  if (signatures === undefined) throw unsupported(`the function ${name}`);
  const firstThatFits = (fits: TypeTest): Signature | undefined =>
    signatures.find((signature) => accepts(signature, types, fits));
  // `substring(text, 'pattern')` is PostgreSQL's regular expression variant, which is not supported.
  const isPattern = name === "substring" && types[1] === "unknown" && types.length === 2;
  const found = firstThatFits(fitsExactly) ?? firstThatFits(fitsByWidening) ?? firstThatFits(fitsByParsingText);
  if (found !== undefined && !isPattern) return found;
  throw unsupported(`${name.replace("operator ", "")}(${types.join(", ")})`, "Cast the arguments, as in value::text.");
}

function accepts({ takes, repeats }: Signature, types: readonly SqlType[], fits: TypeTest): boolean {
  const isCountRight = repeats ? types.length >= takes.length : types.length === takes.length;
  if (!isCountRight) return false;
  return types.every((type, i) => {
    const wanted = parameterType(takes, i);
    return wanted === WILDCARD || fits(type, wanted);
  });
}

/** Arguments beyond the listed parameters repeat the last type. */
function parameterType(takes: Signature["takes"], index: number): SqlType | typeof WILDCARD {
  return takes[index] ?? takes.at(-1) ?? WILDCARD;
}

/** A string literal or an untyped parameter has the type `unknown`, and takes whichever type is wanted. */
function fitsExactly(from: SqlType, to: SqlType): boolean {
  return from === to || from === "unknown";
}

/** Every type widens to `any`, but a signature for `any` is meant only for values without a declared type. */
function fitsByWidening(from: SqlType, to: SqlType): boolean {
  return to !== "any" && convertsImplicitly(from, to);
}

function fitsByParsingText(from: SqlType, to: SqlType): boolean {
  const isParsable = to === "timestamptz" || to === "json";
  return (from === "text" && isParsable) || fitsByWidening(from, to);
}
