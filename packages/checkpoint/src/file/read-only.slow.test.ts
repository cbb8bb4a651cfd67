/** Restores from a store whose file system is mounted read-only, as a protected backup may be. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { skipBecause } from "@patina/base/testing";
import { afterAll, expect, test } from "vitest";
import { readChain } from "../manifest/read-chain.ts";
import { restoreDataDir } from "../restoring/restore.ts";
import { takeCheckpoint } from "../taking/take.ts";
import { sampleFacts, writeSampleImage } from "../testing/sample.ts";
import { FileObjectStore } from "./file-object-store.ts";

const dir = mkdtempSync(join(tmpdir(), "patina-read-only-"));
const at = mkdtempSync(join(dir, "store-"));
const mount = (...args: string[]): boolean => spawnSync("mount", [...args, at]).status === 0;
const isMounted = mount("-t", "tmpfs", "-o", "size=2m", "tmpfs");
afterAll(() => {
  if (isMounted) spawnSync("umount", ["--lazy", at]);
  rmSync(dir, { recursive: true });
});

const whyNot = isMounted ? undefined : "file systems cannot be mounted here";

test("a node is restored from a read-only store, with this machine's clock", skipBecause(whyNot), async () => {
  const image = join(dir, "image");
  await writeSampleImage(image, 20_000);
  const facts = sampleFacts();
  const nowMs = facts.takenAtMs + 1000;
  const objects = new FileObjectStore(at, () => nowMs);
  await takeCheckpoint({ objects, cluster: "iad", path: image, facts });
  expect(mount("-o", "remount,ro")).toBe(true);
  expect(await objects.now()).toBe(nowMs);
  await expect(objects.putIfAbsent("a", new Uint8Array())).rejects.toMatchObject({
    code: "object-store-access-denied",
  });
  const dataDir = join(dir, "node");
  const chain = await readChain(objects, "iad", "latest");
  await restoreDataDir({ objects, chain, dataDir, replace: false, quarantineName: "old", prepare: async () => {} });
  expect(readFileSync(join(dataDir, "state.db"))).toEqual(readFileSync(image));
});
