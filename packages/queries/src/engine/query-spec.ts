/** What a client asks to follow. Clients that ask for the same share one query. */
import { createHash } from "node:crypto";
import { sizeOfValue, type SqlValue } from "@patina/base";
import { isPositional, type LiveParams } from "./live-parameters.js";

export interface QuerySpec {
  readonly sql: string;
  readonly params: LiveParams;
  /** `typed` writes cells with `typedCellsText`. `ranked` adds a number to sort by, if the query has an ORDER BY. */
  readonly form: "plain" | "typed" | "ranked";
}

/** The same on every node and in every release. */
export function identityOf({ sql, params, form }: QuerySpec): string {
  const names = Object.keys(params).sort();
  const values = isPositional(params) ? params : names.flatMap((name) => [name, params[name] ?? null]);
  const text = `${sql}\n${values.map(withType).join("")}${form === "plain" ? "" : `\0${form}`}`;
  return createHash("sha256").update(text).digest("hex");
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
