/** When an agent exits for a restore. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AppError } from "@patina/base";
import { guardWrites, MemoryObjectStore, openGeneration } from "@patina/checkpoint";
import { expect, onTestFinished, test } from "vitest";
import { GenerationWatch } from "./generation-watch.js";

test("an agent whose turn comes while the store is down keeps running, and then lines up again", async () => {
  const nodeDir = mkdtempSync(join(tmpdir(), "patina-watch-"));
  onTestFinished(() => rmSync(nodeDir, { recursive: true }));
  const objects = new MemoryObjectStore("watch", () => 0);
  const record = { generation: 2, parent: 1, reason: "bad data", floor: "0", atMs: 0, by: "test", inTurns: true };
  await openGeneration(objects, "iad", record);
  const steps: string[] = [];
  const get: typeof objects.get = async (key) => {
    if (steps.join() === "turn") throw new AppError("object-store-timeout", "the store is down");
    return objects.get(key);
  };
  const watch = new GenerationWatch({
    objects: { ...guardWrites(objects, async () => undefined), get },
    cluster: { name: "iad", generation: 1 },
    nodeDir,
    whyUnread: undefined,
    others: () => 2,
    checkOwnership: async () => "own",
    awaitTurn: async () => void steps.push("turn"),
    onFailed: () => void steps.push("failure"),
    onSuperseded: () => void steps.push("exit"),
  });
  onTestFinished(() => watch.close());
  await watch.check();
  await expect.poll(() => steps).toEqual(["turn", "failure", "turn", "exit"]);
});
