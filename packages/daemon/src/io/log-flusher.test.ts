/** Received changes become durable without a sync in this thread, unless the background sync does not cover them. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { ReplicatedDatabase } from "@patina/database";
import { newDbId, newNodeId } from "@patina/system";
import { expect, onTestFinished, test } from "vitest";
import { InputQueue } from "./input-queue.ts";
import { LogFlusher } from "./log-flusher.ts";

function start(flushedPath?: string) {
  const dir = mkdtempSync(join(tmpdir(), "flusher-"));
  const common = {
    cluster: { name: "iad", generation: 1 },
    newDbId,
    schemaSql: "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY)",
  };
  const open = (name: string): ReplicatedDatabase =>
    new ReplicatedDatabase({ ...common, path: join(dir, name), node: newNodeId() });
  const [writer, database] = [open("writer.db"), open("state.db")];
  const flusher = new LogFlusher(flushedPath ?? join(dir, "state.db-wal"), database);
  onTestFinished(async () => {
    await flusher.close();
    for (const each of [writer, database]) each.close();
    rmSync(dir, { recursive: true });
  });
  let written = 0;
  const receive = (): void => {
    const [outcome] = writer.commit([{ kind: "rows", rows: [{ table: "t", values: { id: `${++written}` } }] }], 1000);
    expect(database.apply(outcome?.ok === true && outcome.change ? [outcome.change] : []).applied).toBe(1);
  };
  const rounds: { isDurable: boolean; ownSyncs: number }[] = [];
  const sync = (): void => {
    database.makeDurable();
    const [[count] = []] = database.read("SELECT value FROM _patina_meta WHERE key = 'syncs'");
    rounds.push({ isDurable: database.isDurable, ownSyncs: Number(count ?? 0) });
  };
  const inlet = new InputQueue(() => 0);
  receive();
  return { flusher, inlet, receive, sync, rounds };
}

test("changes that keep arriving wait for the second pass, and this thread syncs nothing", async () => {
  const { flusher, inlet, receive, sync, rounds } = start();
  const flushed = flusher.flushBefore(sync, inlet);
  // Only a few wait, since a full queue would end the second pass.
  for (let waiting = 0; rounds.length === 0; await setImmediate()) {
    if (!inlet.hasExclusiveWork || waiting++ < 3) inlet.enqueue(receive);
  }
  await flushed;
  expect([rounds, inlet.hasExclusiveWork]).toEqual([[{ isDurable: true, ownSyncs: 0 }], false]);
});

test("a change after the background sync is synced by the store", async () => {
  const { flusher, inlet, receive, sync, rounds } = start();
  await flusher.flushBefore(receive, inlet);
  sync();
  expect(rounds).toEqual([{ isDurable: true, ownSyncs: 1 }]);
});

test.each(["/dev/null", "/no/such/file"])("the store syncs if %s cannot be synced", async (path) => {
  const { flusher, inlet, sync, rounds } = start(path);
  await flusher.flushBefore(sync, inlet);
  expect(rounds).toEqual([{ isDurable: true, ownSyncs: 1 }]);
});
