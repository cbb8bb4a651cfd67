/**
 * Opens what version 0.6.0 (467b11b62) left when it moved `iad` from the fleet's encrypted directory to its own bucket:
 * both stores, and the note of an agent that has yet to get its new join bundle. The keys in the fixture protect nothing.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import {
  listCheckpoints,
  type ObjectStore,
  openCheckpointStore,
  openObjectStore,
  readChain,
  readIncomingMove,
  readManifest,
  readMoveMarker,
  restoreDataDir,
} from "@patina/checkpoint";
import { queryImage } from "@patina/database";
import { newBytes } from "@patina/system";
import { afterEach, beforeEach, expect, test } from "vitest";
import { checkpointConfigSchema } from "./config.ts";
import { storeLocationOf } from "./store/store-setting.ts";

/** File contents by path, in base64. */
const files = JSON.parse(readFileSync(new URL("./testing/467b11b62.json", import.meta.url), "utf8")) as Readonly<
  Record<string, string>
>;
const SHARED = "file:///srv/checkpoints";
const OWN = "s3://patina-11604-0/some/prefix?endpoint=http%3A%2F%2F127.0.0.1%3A23125";
const OWN_KEY = "node.checkpoint-8bd02beed6f13740.json";
const COPIED = "g000001-20270104T034304.965Z-base-332d4986e726e6ad";
const TAKEN_AFTER_MOVE = "g000001-20270104T034308.000Z-base-d490d494bf7cf71b";

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-released-stores-"));
  for (const [name, bytes] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, name), Buffer.from(bytes, "base64"), { mode: 0o600 });
  }
});
afterEach(() => rmSync(dir, { recursive: true }));

const urlOf = (store: string): string => pathToFileURL(join(dir, store)).href;

async function open(store: string, key: string, cluster: string): Promise<ObjectStore> {
  return openCheckpointStore(urlOf(store), { keyFile: join(dir, key), cluster, entropy: newBytes });
}

test("the shared store refuses only the cluster that has left it", async () => {
  expect(await readMoveMarker(openObjectStore(urlOf("shared")), "iad")).toEqual({ to: OWN, cluster: "iad" });
  await expect(listCheckpoints(await open("shared", "shared-key.json", "iad"), "iad")).rejects.toMatchObject({
    code: "object-store-moved",
  });
  const owner = await (await open("shared", "shared-key.json", "global")).get("v1/global/owners/000001.json");
  expect(JSON.parse(Buffer.from(owner ?? []).toString())).toMatchObject({ adopted: false });
});

test("the cluster's own store records a finished move of that cluster alone", async () => {
  expect(await readIncomingMove(openObjectStore(urlOf("own")))).toEqual({
    state: "done",
    from: SHARED,
    cluster: "iad",
  });
});

test.each([
  [COPIED, ["early"]],
  [TAKEN_AFTER_MOVE, ["early", "late"]],
])("the checkpoint %s in the cluster's own store is manual, and restores its rows", async (id, rows) => {
  const objects = await open("own", OWN_KEY, "iad");
  expect(await readManifest(objects, "iad", id)).toMatchObject({ id, manual: true });
  const dataDir = join(dir, "restored");
  const chain = await readChain(objects, "iad", id);
  await restoreDataDir({
    objects,
    chain,
    dataDir,
    replace: false,
    quarantineName: "old",
    prepare: async () => undefined,
  });
  expect(queryImage(join(dataDir, "state.db"), "SELECT id FROM machines ORDER BY id").flat()).toEqual(rows);
});

test("an agent whose configuration names the shared store uses the store, key and credentials in its note", async () => {
  const checkpoint = checkpointConfigSchema.parse({ store: SHARED, key_file: join(dir, "shared-key.json") });
  expect(await storeLocationOf({ node_dir: join(dir, "node"), checkpoint })).toEqual({
    store: OWN,
    keyFile: join(dir, OWN_KEY),
    credentials: { accessKeyId: "GK000000000000000000000000", secretAccessKey: "1".repeat(64) },
  });
});
