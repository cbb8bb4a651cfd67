/**
 * Chooses the name of a result column that has no alias, by PostgreSQL's rules. For example, `count(*)` is called
 * `count`, and `1 + 1` is called `?column?`. The PostgreSQL listener needs this because clients read columns by name,
 * and SQLite would name them differently.
 */
import type { Body, Expression } from "../syntax/tree.ts";

export function columnNameOf(node: Expression): string {
  const name = ownName(node);
  if (name !== undefined) return name;
  if (node.kind === "cast") return node.type.name;
  return node.kind === "case" ? "case" : "?column?";
}

/** Returns the name of the column or function behind an expression, looking through wrappers such as casts. */
function ownName(node: Expression): string | undefined {
  if (node.kind === "column") return node.name;
  // The parser represents `a LIKE b` as a call of "operator like", but an operator gives its column no name.
  if (node.kind === "call") return node.name.startsWith("operator ") ? undefined : node.name;
  if (node.kind === "cast" || node.kind === "collate" || node.kind === "subscript") return ownName(node.operand);
  if (node.kind === "case") return node.otherwise && ownName(node.otherwise);
  if (node.kind === "exists") return "exists";
  return node.kind === "subquery" ? firstColumnName(node.query) : undefined;
}

function firstColumnName(body: Body): string | undefined {
  if (body.kind === "values") return "column1";
  if (body.kind !== "select") return firstColumnName(body.kind === "set" ? body.left : body.body);
  const [item] = body.items;
  return item?.kind === "value" ? (item.alias ?? columnNameOf(item.value)) : undefined;
}
