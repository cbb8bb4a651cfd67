/**
 * Describes what a client of a live query has subscribed to: the SQL, its parameters, and the format of the rows.
 * Clients with equal descriptions share one query, which is found by the hash from `hashOfSpec`.
 */
import { createHash } from "node:crypto";
import { sizeOfValue, type SqlValue } from "@patina/base";
import { isWholeReal, mapParameters } from "@patina/database/threads";
import { isPositional, type LiveParams } from "./live-parameters.ts";

export interface QuerySpec {
  readonly sql: string;
  readonly params: LiveParams;
  /**
   * The format of rows. `typed` tells the integer 1 from the real 1.0, for clients of Corrosion, a service whose API
   * Patina also serves. `ranked` adds a number to sort by, if the query has an ORDER BY.
   */
  readonly form: "plain" | "typed" | "ranked";
}

/** Returns the query's hash. Clients see it, so it must be the same on every node and in every release. */
export function hashOfSpec({ sql, params, form }: QuerySpec): string {
  const names = Object.keys(params).sort();
  const values = isPositional(params) ? params : names.flatMap((name) => [name, params[name] ?? null]);
  const text = `${sql}\n${values.map(withType).join("")}${form === "plain" ? "" : `\0${form}`}`;
  return createHash("sha256").update(text).digest("hex");
}

/**
 * After a downgrade, 0.7.0 reads `spec`, and would bind the parameter 2.0 as a real wherever it stands. That field
 * therefore has the integer, as 0.7.0 itself would have stored it.
 */
export function storedSpecs(sentSpec: QuerySpec): { spec: QuerySpec; sentSpec?: QuerySpec } {
  if (sentSpec.form === "typed" || !Object.values(sentSpec.params).some(isWholeReal)) return { spec: sentSpec };
  const params = mapParameters(sentSpec.params, (value) => (isWholeReal(value) ? BigInt(value) : value));
  return { spec: { ...sentSpec, params }, sentSpec };
}

export function sizeOfSpec({ sql, params }: QuerySpec): number {
  return Object.values(params).reduce((sum: number, value) => sum + sizeOfValue(value), sql.length);
}

function withType(value: SqlValue): string {
  if (value === null) return "n;";
  if (typeof value === "string") return `t${value.length}:${value}`;
  if (typeof value === "bigint") return `i${value};`;
  return typeof value === "number" ? `r${value};` : `b${Buffer.from(value).toString("hex")};`;
}
