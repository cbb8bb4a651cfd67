/**
 * Lists the functions that queries on the PostgreSQL listener may call, and the SQLite SQL that each one becomes. Each
 * line has the form `name(argument types) result type = SQL`, and `signature-calls.ts` uses the first line that fits a
 * call's arguments. The notation is:
 *
 *   a|b    several functions with the same signature
 *   *      an argument of whatever type
 *   any    not a wildcard, but the type of a SQLite column that declares none
 *   same   a result with the type of the first argument
 *   …      the preceding type, any number of times
 *   @      the function's name
 *   $1 $*  one argument, or all; a line without SQL passes all arguments to SQLite's function of the same name
 *   (#)    the arguments of an aggregate or window function, with their clauses
 *
 * For example, the line `round|trunc(numeric) numeric = patina_@($1, 0)` turns `trunc(x)` into `patina_trunc(x, 0)`.
 * The `patina_` functions are added to SQLite, to provide PostgreSQL's behaviour. Arrays are held as JSON text, and the
 * parser turns `a LIKE b` into a call of `operator like`, whose third argument is the escape character.
 */
import type { SqlType } from "../values/sql-types.ts";

export interface Signature {
  readonly takes: readonly (SqlType | "*")[];
  /** Whether the last type in `takes` may be repeated. */
  readonly repeats: boolean;
  readonly result: SqlType | "same";
  readonly sql: string;
}

const AGGREGATES = `
  count() int8 = count(#)
  count(*) int8 = count(#)
  sum(int8) int8 = sum(#)
  sum(numeric) same = patina_sum_numeric(#)
  sum(float8) float8 = patina_sum_float8(#)
  sum(any) float8 = sum(#)
  sum(interval) interval = sum(#)
  avg(int8) numeric = avg(#)
  avg(numeric) numeric = patina_avg_numeric(#)
  avg(float8) float8 = patina_avg_float8(#)
  min|max(*) same = @(#)
  bool_and|every(bool) bool = min(#)
  bool_or(bool) bool = max(#)
  string_agg(text, text) text = patina_joined(string_agg(#))
  array_agg(text) text[] = nullif(json_group_array(#), '[]')
  array_agg(int8) int8[] = nullif(json_group_array(#), '[]')
  row_number|rank|dense_rank() int8 = @(#)
  percent_rank|cume_dist() float8 = @(#)
  ntile(int8) int8 = ntile(#)
  lag|lead|first_value|last_value(*) same = @(#)
  nth_value(*, int8) same = @(#)`;

/** SQLite's `random()` has 64 bits. Shifting it and dividing by 2^52 + 1 gives PostgreSQL's range: 0 to below 1. */
const NUMBERS = `
  abs(float8) same
  ceil|ceiling|floor|trunc|sign(float8) float8
  ceil|ceiling|floor|sign(numeric) numeric
  round(float8) float8 = patina_round_float($1)
  round|trunc(numeric) numeric = patina_@($1, 0)
  round|trunc(numeric, int8) numeric = patina_@($*)
  round|trunc(float8, int8) numeric = patina_@($*)
  sqrt|ln|log|log10|log2|exp|sin|cos|tan|asin|acos|atan|degrees|radians(float8) float8 = patina_@($1)
  power|pow|atan2(float8, float8) float8 = patina_@($*)
  pi() float8
  random() float8 = (abs(random() >> 11) / 4503599627370497.0)`;

const TEXTS = `
  length|char_length|character_length(text) int8 = length($1)
  length|octet_length(bytea) int8 = length($1)
  octet_length(text) int8
  lower|upper|initcap|reverse|md5|quote_ident(text) text = patina_@($1)
  btrim(text) text = trim($1)
  btrim(text, text) text = trim($*)
  ltrim|rtrim(text) text
  ltrim|rtrim(text, text) text
  replace(text, text, text) text = patina_replace($*)
  substr|substring(text, int8) text = patina_substr($*)
  substr|substring(text, int8, int8) text = patina_substr($*)
  left|right|repeat(text, int8) text = patina_@($*)
  lpad|rpad(text, int8) text = patina_@($*, ' ')
  lpad|rpad(text, int8, text) text = patina_@($*)
  split_part(text, text, int8) text = patina_split_part($*)
  strpos|instr(text, text) int8 = instr($*)
  position(text, text) int8 = instr($2, $1)
  starts_with(text, text) bool = (instr($*) = 1)
  ascii(text) int8 = patina_ascii($1)
  chr(int8) text = patina_chr($1)
  substr(bytea, int8) bytea = patina_subbytes($*)
  substr(bytea, int8, int8) bytea = patina_subbytes($*)
  encode(bytea, text) text = patina_encode($*)
  operator like(text, text, text) bool = ($1 LIKE patina_like_pattern($2, $3) ESCAPE '\\')
  operator ilike(text, text, text) bool = (patina_lower($1) LIKE patina_lower(patina_like_pattern($2, $3)) ESCAPE '\\')
  string_to_array(text, text) text[] = patina_string_to_array($*)
  parse_ident(text) text[] = patina_parse_ident($1)
  array_to_string(text[], text) text = patina_array_to_string($*)
  array_to_string(int8[], text) text = patina_array_to_string($*)
  array_length|array_upper(text[], int8) int8 = iif($2 = 1, nullif(json_array_length($1), 0), NULL)
  array_lower(text[], int8) int8 = iif($2 = 1 AND json_array_length($1), 1, NULL)
  jsonb_array_length|json_array_length(json) int8 = patina_json_array_length($1)`;

const TIMES = `
  extract(text, timestamptz) numeric = patina_field($*)
  extract(text, interval) numeric = patina_field($*)
  date_part(text, timestamptz) float8 = patina_field($*)
  date_part(text, interval) float8 = patina_field($*)
  date_trunc(text, timestamptz) timestamptz = patina_date_trunc($*)
  date_trunc(text, timestamp) timestamp = patina_date_trunc($*)
  to_timestamp(float8) timestamptz = patina_to_timestamp($1)
  to_char(timestamptz, text) text = patina_to_char($*)
  timezone(text, timestamptz) timestamp = patina_in_utc($*)
  timezone(text, timestamp) timestamptz = patina_in_utc($*)`;

/** The only database and the only role are both called `patina`, whatever names the client logged in with. */
const CATALOGS = `
  version() text = patina_version()
  current_setting(text) text = patina_setting($1)
  current_database|current_catalog|current_user|session_user|user() text = 'patina'
  current_schema() text = 'public'
  pg_get_userbyid(int8) text = iif($1 IS NULL, NULL, 'patina')
  pg_table_is_visible(int8) bool = iif($1 IS NULL, NULL, 1)
  pg_encoding_to_char(int8) text = iif($1 IS NULL, NULL, 'UTF8')
  pg_get_expr(text, *, …) text = $1
  pg_table_size(*) int8 = NULL
  pg_size_pretty(numeric) text = patina_size_pretty($1)
  obj_description|col_description|shobj_description(*, …) text = NULL
  format_type(int8, *) text = patina_format_type($1)
  patina_type(*, *) int8`;

/** SQLite's own functions, for clients whose SQL was written for Patina's other listeners. */
const SQLITE = `
  total(*) float8 = total(#)
  median(float8) float8 = median(#)
  group_concat(*, …) text = patina_joined(group_concat(#))
  json_group_array|json_group_object(*, …) text = @(#)
  date(*, …) date
  datetime(*, …) timestamptz = patina_time(datetime($*), 'timestamptz')
  date() date
  datetime() timestamptz
  unixepoch(*) int8
  unixepoch(*, …) numeric
  unixepoch() int8
  julianday(*, …) float8
  julianday() float8
  time|strftime|timediff|printf|hex|quote|typeof|char|soundex|json_type(*, …) text
  sqlite_version|sqlite_source_id|json_array|json_object|time() text
  current_time() text = time()
  unistr|unistr_quote|json_array_insert(*, …) text
  jsonb|jsonb_array|jsonb_object|jsonb_replace|jsonb_remove|jsonb_patch(*, …) any
  jsonb_group_array|jsonb_group_object(*, …) any = @(#)
  percentile|percentile_cont|percentile_disc(float8, float8) float8 = @(#)
  sinh|cosh|tanh|asinh|acosh|atanh(float8) float8
  log(float8, float8) float8
  likelihood(*, *) same
  json|json_array|json_object|json_insert|json_replace|json_set|json_remove|json_patch|json_quote|json_pretty(*, …) text
  json_extract|jsonb_extract(*, …) any
  json_array_length(*, *) int8
  json_error_position(*, …) int8
  json_valid|like|glob(*, …) bool
  zeroblob|randomblob(int8) bytea
  unhex(text, …) bytea
  unicode(text) int8
  likely|unlikely(*) same`;

/** Captures a line's names, argument types, result type and optional SQL. */
const LINE = /^ +(.+?)\((.*?)\) (\S+)(?: = (.+))?$/gm;
const CALL_WITH_SAME_NAME = "@($*)";

export const SIGNATURES: ReadonlyMap<string, readonly Signature[]> = readSignatures();

function readSignatures(): Map<string, Signature[]> {
  const signatures = new Map<string, Signature[]>();
  const lines = (AGGREGATES + NUMBERS + TEXTS + TIMES + CATALOGS + SQLITE).matchAll(LINE);
  for (const [, names = "", list = "", result, sql = CALL_WITH_SAME_NAME] of lines) {
    const takes = list.split(", ").filter((type) => type !== "" && type !== "…");
    for (const name of names.split("|")) {
      const signature = { takes, repeats: list.endsWith("…"), result, sql: sql.replace("@", name) } as Signature;
      signatures.set(name, [...(signatures.get(name) ?? []), signature]);
    }
  }
  return signatures;
}
