/**
 * Drops the temporary triggers and tables that Patina has created on a connection, such as the triggers that capture
 * users' writes. They refer to tables and columns by name, so a schema change would break them. They are recreated when
 * they are next needed.
 */
import type { Database } from "@patina/sqlite";
import { quoteName } from "../sql/tokens.ts";

/** Call it before and after a schema change. */
export function dropTemporaryObjects(db: Database): void {
  const rows = db
    .prepare("SELECT type, name FROM sqlite_temp_schema WHERE name LIKE '\\_patina\\_%' ESCAPE '\\'")
    .all();
  for (const { type, name } of rows as { type: string; name: string }[]) {
    if (type === "trigger" || type === "table") db.exec(`DROP ${type} temp.${quoteName(name)}`);
  }
}
