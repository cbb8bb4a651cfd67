/** The name that PostgreSQL gives a column without an alias. */
import type { Body, Expression } from "../syntax/tree.js";

export function columnNameOf(node: Expression): string {
  const fallback = node.kind === "cast" ? node.type.name : node.kind === "case" ? "case" : "?column?";
  return ownName(node) ?? fallback;
}

function ownName(node: Expression): string | undefined {
  if (node.kind === "column") return node.name;
  if (node.kind === "call") return node.name.startsWith("operator ") ? undefined : node.name;
  if (node.kind === "cast" || node.kind === "collate" || node.kind === "subscript") return ownName(node.operand);
  if (node.kind === "case") return node.otherwise && ownName(node.otherwise);
  if (node.kind === "exists") return "exists";
  return node.kind === "subquery" ? firstName(node.query) : undefined;
}

function firstName(body: Body): string | undefined {
  if (body.kind === "values") return "column1";
  if (body.kind !== "select") return firstName(body.kind === "set" ? body.left : body.body);
  const [item] = body.items;
  return item?.kind === "value" ? (item.alias ?? columnNameOf(item.value)) : undefined;
}
