/** Which machine tables a placement view hides. */
import { expect, test } from "vitest";
import { unpublishedTablesWarning } from "./placement-view.ts";
import { parseSchema } from "./schema.ts";

const table = (name: string): string =>
  `-- @app app\nCREATE TABLE ${name} (id TEXT NOT NULL PRIMARY KEY, app TEXT, address TEXT);\n`;
const view = (from: string): string => `CREATE VIEW App_Placement AS SELECT app, 'serving' AS class FROM ${from};`;
const TABLES = table("pods") + table("vms");

test.each<[what: string, sql: string, hidden: string | undefined]>([
  ["no view", TABLES, undefined],
  ["a view of one table", TABLES + view("PODS"), "vms"],
  ["a table that only a comment names", TABLES + view("/* and later vms */ pods"), "vms"],
  ["a view of a view", `${TABLES}CREATE VIEW v AS SELECT app FROM vms;${view("v")}`, "pods"],
  ["a quoted name", table('"my vms"') + view("[my vms]"), undefined],
  ["a table that holds no machines", `-- @machines\n${TABLES}${view("pods")}`, undefined],
])("a schema with %s", (_, sql, hidden) => {
  const warning = unpublishedTablesWarning(parseSchema(sql), { region: "iad", addressColumn: "address" });
  expect(warning?.replace(/.*only in (.+) are not published.*/, "$1")).toBe(hidden);
});
