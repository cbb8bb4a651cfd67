/**
 * Rejects clients' writes to _derived_ tables, whose rows Patina computes itself, such as the routers' index of apps.
 * The next computation would contradict such a write. The daemon applies this check to every write through the API.
 */
import { AppError, type Statement, type Write } from "@patina/base";
import { assertShortSql, eachToken, nameOf } from "@patina/database/threads";

/** Throws `sql-not-allowed`. Any SQL that names such a table is refused, because it could also write to it. */
export function assertNoDerivedTables(write: Write, derivedTables: readonly string[]): void {
  const derived = new Set(derivedTables);
  if (derived.size === 0) return;
  for (const name of namesIn(write)) {
    if (!derived.has(name.toLowerCase())) continue;
    throw new AppError("sql-not-allowed", `${name} is computed from the regions' tables and cannot be written`, {
      hint: "Change the machines in their region; the region publishes the change.",
    });
  }
}

function* namesInSql(statements: readonly Statement[]): Generator<string> {
  for (const { sql } of statements) {
    assertShortSql(sql);
    for (const token of eachToken(sql)) yield nameOf(token) ?? "";
  }
}

function namesIn(write: Write): Iterable<string> {
  switch (write.kind) {
    case "statements":
      return namesInSql(write.statements);
    case "rows":
      return write.rows.map(({ table }) => table);
    case "handoffs":
      return write.handoffs.map(({ table }) => table);
  }
}
