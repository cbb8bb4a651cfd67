/** The pool of whole runs with real processes. */
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AppError } from "@patina/base";
import { Database } from "@patina/sqlite";
import { expect, onTestFinished, test } from "vitest";
import { defaultLiveQueriesConfig } from "../config.ts";
import { RunPool } from "./run-pool.ts";

test("a query that is closed while its process starts does not run, and leaves the process to the next one", async () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-runs-"));
  const path = join(dir, "state.db");
  new Database(path).exec("CREATE TABLE t (id)").close();
  const pool = new RunPool(path, defaultLiveQueriesConfig);
  const [closed, begun] = [new AppError("subscription-unknown", "closed"), new AppError("sql-error", "begun")];
  let starts = 0;
  const onStart = (): void => {
    starts++;
    queueMicrotask(() => pool.cancelAndForget("first", closed));
  };
  subscribe("child_process", onStart);
  onTestFinished(async () => {
    unsubscribe("child_process", onStart);
    await pool.close();
    rmSync(dir, { recursive: true });
  });
  const begin = (): never => {
    throw begun;
  };

  await expect(pool.run("first", "", begin)).rejects.toBe(closed);
  await expect(pool.run("second", "", begin)).rejects.toBe(begun);
  expect(starts).toBe(1);
});
