import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";

test("a process survives the late use of a closed database, but no other error", () => {
  const script = `
    import { Database } from "@patina/sqlite";
    import { surviveClosedDatabases } from "./late-errors.ts";
    surviveClosedDatabases({ error: () => console.log("logged") });
    const db = new Database(":memory:");
    const statement = db.prepare("SELECT 1");
    db.close();
    setImmediate(() => statement.get());
    setImmediate(async () => db.prepare("SELECT 2"));
    setImmediate(() => setImmediate(() => { throw new Error("another fault"); }));`;
  const options = { cwd: import.meta.dirname, encoding: "utf8" } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, ["--input-type=module", "-e", script], options);
  expect({ status, stdout }).toEqual({ status: 1, stdout: "logged\nlogged\n" });
  expect(stderr).toContain("Error: another fault");
});
