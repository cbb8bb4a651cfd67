/**
 * Reads and writes rows with the Drizzle ORM. Usage: node drizzle.mjs [AGENT_URL]
 * Each statement is its own transaction, so `db.transaction()` and `returning()` do not work. Change tables with
 * `patina schema apply` rather than with Drizzle's migrations.
 */
import { eq } from "drizzle-orm";
import { sqliteTable, text } from "drizzle-orm/sqlite-core";
import { drizzle } from "drizzle-orm/sqlite-proxy";

const [agent = "http://127.0.0.1:7107"] = process.argv.slice(2);

const db = drizzle(async (sql, params, method) => {
  const [path, body] = method === "run" ? ["transactions", [[sql, params]]] : ["queries", [sql, params]];
  const response = await fetch(`${agent}/v1/${path}`, { method: "POST", body: JSON.stringify(body) });
  const lines = (await response.text()).trim().split("\n").map(JSON.parse);
  const failure = response.ok ? lines.at(-1).error : lines[0].detail;
  if (failure) throw new Error(failure);
  const rows = lines.flatMap((line) => (line.row ? [line.row[1]] : []));
  return { rows: method === "get" ? rows[0] : rows };
});

const machines = sqliteTable("machines", { id: text().primaryKey(), app: text(), state: text() });
await db.insert(machines).values({ id: "d-1", app: "typed", state: "started" });
console.log(await db.select().from(machines).where(eq(machines.app, "typed")));
