/** When an agent exits for a restore, and what it is told about its next start. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AppError } from "@patina/base";
import { guardWrites, MemoryObjectStore, openGeneration } from "@patina/checkpoint";
import { expect, onTestFinished, test } from "vitest";
import { GenerationWatch } from "./generation-watch.ts";
import type { PendingSwitch } from "./pending-switch.ts";

const RECORD = { generation: 2, parent: 1, reason: "bad data", floor: "0", atMs: 0, by: "test", inTurns: true };

async function watchRestore() {
  const nodeDir = mkdtempSync(join(tmpdir(), "patina-watch-"));
  onTestFinished(() => rmSync(nodeDir, { recursive: true }));
  const objects = new MemoryObjectStore("watch", () => 0);
  await openGeneration(objects, "iad", RECORD);
  const store = { isDown: false };
  const get: typeof objects.get = async (key) => {
    if (store.isDown) throw new AppError("object-store-timeout", "the store is down");
    return objects.get(key);
  };
  const turns: { pending: PendingSwitch; end: (isOwnTurn: boolean) => void }[] = [];
  const exits: string[] = [];
  const watch = new GenerationWatch({
    objects: { ...guardWrites(objects, async () => undefined), get },
    cluster: { name: "iad", generation: 1 },
    nodeDir,
    whyUnread: undefined,
    others: () => 2,
    checkOwnership: async () => "own",
    assertCouldStart: async () => undefined,
    awaitTurn: async (pending) => new Promise((end) => turns.push({ pending, end })),
    onFailed: (thrown) => expect.fail(String(thrown)),
    onSuperseded: ({ message }) => void exits.push(message),
  });
  onTestFinished(() => watch.close());
  await watch.check();
  return { objects, store, watch, turns, exits };
}

test("an agent could not switch while its store is down", async () => {
  const { store, turns } = await watchRestore();
  store.isDown = true;
  await expect(turns[0]?.pending.assertCouldSwitch()).rejects.toMatchObject({ code: "object-store-timeout" });
  store.isDown = false;
  await expect(turns[0]?.pending.assertCouldSwitch()).resolves.toBeUndefined();
});

test("an agent does not exit for a restore that a later one has replaced", async () => {
  const { objects, watch, turns, exits } = await watchRestore();
  await openGeneration(objects, "iad", { ...RECORD, generation: 3, parent: 2 });
  await watch.check();
  turns[0]?.end(false);
  turns[1]?.end(true);
  await expect.poll(() => exits).toEqual([expect.stringContaining("opened generation 3")]);
});
