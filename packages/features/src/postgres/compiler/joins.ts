/**
 * Joins two compiled FROM sources, as part of translating a PostgreSQL query into SQLite's SQL. Besides the SQL, it
 * works out the `fields`, which are the columns that the rest of the SELECT can refer to.
 *
 * USING and NATURAL are rewritten as ON. For example, `a JOIN b USING (id)` becomes `a JOIN b ON a.id = b.id`, and gets
 * a new field `id`. The original two fields are marked `isMerged`, so that they are found only as `a.id` and `b.id`.
 */
import { sqlStateError } from "../refusals.ts";
import type { Join } from "../syntax/tree.ts";
import { commonType, combineInCommonType } from "./common-type.ts";
import { compile, type Field, fieldIn, type Scope } from "./scope.ts";
import { coerce, condition, type TypedSql } from "./typed.ts";

export interface From {
  readonly sql: string;
  readonly fields: readonly Field[];
}

/** The first argument is the parsed join. `left` and `right` are its two sides, which are already compiled. */
export function joinSources({ side, on, using, ...sources }: Join, left: From, right: From, scope: Scope): From {
  const isShared = ({ name, isMerged }: Field): boolean =>
    isMerged !== true && fieldIn(right.fields, undefined, name) !== undefined;
  const names = using === "natural" ? left.fields.filter(isShared).map(({ name }) => name) : using;
  const pairs = names.map((name) => [usingColumn(left, name), usingColumn(right, name)] as const);
  // An outer join fills the unmatched side with NULLs, so a merged column reads the side that keeps all its rows. In a
  // FULL join, either side may be NULL, so the column reads both.
  const merged = pairs.map(([one, other]): Field => {
    const either = combineInCommonType([one.value, other.value], (sqls) => `coalesce(${sqls.join()})`);
    const preserved = side === "right" ? other : one;
    return { table: undefined, name: one.name, value: side === "full" ? either : preserved.value };
  });
  const pairedFields = new Set(pairs.flat());
  const fields = [
    ...merged,
    ...[...left.fields, ...right.fields].map((it) => (pairedFields.has(it) ? { ...it, isMerged: true } : it)),
  ];
  const tests = pairs.map(([one, other]) => equalitySql(one.value, other.value));
  if (on !== undefined) tests.push(condition(compile(on, { ...scope, fields, isFilter: true })));
  const rightSql = sources.right.kind === "join" ? `(${right.sql})` : right.sql;
  return {
    sql: `${left.sql} ${side} JOIN ${rightSql}${tests.length === 0 ? "" : ` ON ${tests.join(" AND ")}`}`,
    fields,
  };
}

function usingColumn({ fields }: From, name: string): Field {
  const field = fieldIn(fields, undefined, name);
  if (field !== undefined) return field;
  throw sqlStateError("42703", `column "${name}" of USING does not exist on both sides`, "Join with ON.");
}

function equalitySql(left: TypedSql, right: TypedSql): string {
  const type = commonType([left, right], "comparison");
  return `${coerce(left, type).sql} = ${coerce(right, type).sql}`;
}
