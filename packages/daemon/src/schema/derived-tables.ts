/** Refuses client writes to computed tables, since the next computation would contradict them. */
import { AppError, type Write } from "@patina/base";
import { nameOf, tokenize } from "@patina/store";

/** Throws `sql-not-allowed`. Any SQL that names such a table is refused, because it could also write to it. */
export function refuseDerived(write: Write, derivedTables: readonly string[]): void {
  const derived = new Set(derivedTables);
  if (derived.size === 0) return;
  const named = namesIn(write).find((name) => derived.has(name.toLowerCase()));
  if (named === undefined) return;
  throw new AppError("sql-not-allowed", `${named} is computed from the regions' tables and cannot be written`, {
    hint: "Change the machines in their region; the region publishes the change.",
  });
}

function namesIn(write: Write): readonly string[] {
  switch (write.kind) {
    case "statements":
      return write.statements.flatMap(({ sql }) => tokenize(sql).flatMap((token) => nameOf(token) ?? []));
    case "rows":
      return write.rows.map(({ table }) => table);
    case "handoffs":
      return write.handoffs.map(({ table }) => table);
  }
}
