/** A fleet directory whose checkpoint key is not in its place never writes host files for plain checkpoints. */
import { existsSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { newKeyRing, openObjectStore } from "@patina/checkpoint";
import { FleetDir, joinBundleFor } from "@patina/provisioning";
import { newBytes } from "@patina/system";
import { afterEach, beforeEach, expect, test } from "vitest";

const HOST = { cluster: "iad", name: "a", address: "127.0.0.1" };
let fleet: FleetDir;
let store: string;

beforeEach(async () => {
  fleet = new FleetDir(mkdtempSync(join(tmpdir(), "patina-lost-key-")));
  const checkpoints = `file://${fleet.dir}/store/`;
  store = openObjectStore(checkpoints).url;
  await fleet.init(["iad"], { checkpoints, locations: {} });
  // This is what a power cut after `fleet init --encrypt` of version 0.4.0 leaves.
  fleet.keys.prepare(store, newKeyRing("encrypted", newBytes));
});
afterEach(() => rmSync(fleet.dir, { recursive: true }));

const hostConfig = async (): Promise<string> => (await joinBundleFor(fleet, fleet.read(), HOST)).config;

test("a key under its temporary name is adopted while the fleet has no hosts", async () => {
  const key = readFileSync(fleet.keys.pathFor(store), "utf8");
  expect(await hostConfig()).toContain("key_file");
  expect(readFileSync(fleet.keys.path, "utf8")).toBe(key);
});

test("with hosts the operator has to choose, and both choices work", async () => {
  fleet.write({ ...fleet.read(), machines: [HOST] });
  const [prepared, aside] = [fleet.keys.pathFor(store), join(fleet.dir, "aside")];
  await expect(hostConfig()).rejects.toMatchObject({
    code: "sealing-mismatch",
    message: expect.stringContaining(prepared),
    hint: expect.stringContaining("patina fleet move-store"),
  });
  expect(existsSync(fleet.memberDir(HOST))).toBe(false);
  renameSync(prepared, aside);
  expect(await hostConfig()).not.toContain("key_file");
  renameSync(aside, prepared);
  fleet.adoptKey(store);
  expect(await hostConfig()).toContain("key_file");
});

test("a deleted key is missed, until the fleet names another store", async () => {
  fleet.adoptKey(store);
  rmSync(fleet.keys.path);
  await expect(hostConfig()).rejects.toMatchObject({
    code: "sealing-mismatch",
    message: expect.stringContaining("is missing"),
  });
  await fleet.init(["iad"], { checkpoints: `file://${fleet.dir}/other`, locations: {} });
  expect(await hostConfig()).not.toContain("key_file");
});

test("a deleted key is still missed after the store's URL has got another parameter", async () => {
  const bucket = "s3://bucket/patina?endpoint=http://127.0.0.1:9";
  await fleet.init(["iad"], { checkpoints: bucket, locations: {} });
  fleet.keys.prepare(openObjectStore(bucket).url, newKeyRing("encrypted", newBytes));
  fleet.adoptKey(openObjectStore(bucket).url);
  rmSync(fleet.keys.path);
  await fleet.init(["iad"], { checkpoints: `${bucket}&create_only=0`, locations: {} });
  await expect(hostConfig()).rejects.toMatchObject({ code: "sealing-mismatch" });
});

test("a directory of 0.4.0 misses its key once it has written a host file", async () => {
  fleet.keys.makePreparedKeyCurrent(store);
  expect(fleet.read().sealed_store).toBeUndefined();
  expect(await hostConfig()).toContain("key_file");
  rmSync(fleet.keys.path);
  await expect(hostConfig()).rejects.toMatchObject({ code: "sealing-mismatch" });
});
