/** Callers share the limits of live queries, with a real thread and a real store. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ReplicatedDatabase } from "@patina/database";
import { expect, onTestFinished, test } from "vitest";
import { defaultLiveQueriesConfig, type LiveQueriesConfig } from "./config.ts";
import { LiveQueriesHost, type LiveStream } from "./host.ts";

/** Its table has one row of 100 kB. */
function hostWith(limits: Partial<LiveQueriesConfig>): LiveQueriesHost {
  const dir = mkdtempSync(join(tmpdir(), "patina-live-shares-"));
  const path = join(dir, "state.db");
  const database = new ReplicatedDatabase({
    path,
    cluster: { name: "iad", generation: 1 },
    node: "1".padStart(32, "0"),
    newDbId: () => "a".repeat(16),
    schemaSql: "CREATE TABLE t (id INTEGER NOT NULL PRIMARY KEY, body TEXT);",
  });
  database.commit([{ kind: "rows", rows: [{ table: "t", values: { id: 0n, body: "x".repeat(100_000) } }] }], 1);
  const host = new LiveQueriesHost(path, { config: { ...defaultLiveQueriesConfig, ...limits } });
  onTestFinished(async () => {
    await host.close();
    database.close();
    rmSync(dir, { recursive: true, force: true });
  });
  return host;
}

async function lastLineOf({ lines }: LiveStream): Promise<unknown> {
  let text = "";
  for await (const piece of lines) text += piece;
  return JSON.parse(text.trimEnd().split("\n").at(-1) ?? "");
}

test.each([
  ["clients", { clientsMax: 4 }],
  ["queries", { queriesMax: 4 }],
  ["rows", { rowsTotalMax: 4 }],
  ["bytes", { bytesTotalMax: 450_000 }],
])("a lone caller may have all %s, and gives way until another has as many", async (what, limits) => {
  const host = hostWith(limits);
  let queries = 0;
  const open = async (share: string): Promise<LiveStream> =>
    host.open("SELECT body FROM t WHERE id < ?", [BigInt(++queries)], { from: undefined, skipRows: false, share });
  const greedy = [await open("greedy"), await open("greedy"), await open("greedy"), await open("greedy")];
  await expect(open("greedy")).rejects.toMatchObject({ code: "too-many" });
  await open("other");
  await open("other");
  for (const stream of greedy.slice(0, 2))
    expect(await lastLineOf(stream)).toMatchObject({ code: "too-many", error: expect.stringContaining(what) });
  for (const share of ["greedy", "other"]) await expect(open(share)).rejects.toMatchObject({ code: "too-many" });
});
