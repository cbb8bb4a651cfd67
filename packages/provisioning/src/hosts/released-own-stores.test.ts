/**
 * Opens a fleet directory and a join bundle that the commands of version 0.6.0 (467b11b62) wrote. They moved `iad` to its
 * own store, and then revoked a router on its worker's host with `--force`. The keys in the fixture protect nothing.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { must } from "@patina/base";
import { keyFileNameOf } from "@patina/checkpoint";
import { parse } from "smol-toml";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { readEnvironmentFile } from "./environment-file.ts";
import { FleetDir } from "./fleet-dir.ts";
import { installJoinBundle } from "./install.ts";
import { joinBundleFor, readJoinBundle } from "./join-bundle.ts";

interface Released {
  readonly writtenAt: string;
  /** File contents by path, in base64. */
  readonly files: Readonly<Record<string, string>>;
}

const released = JSON.parse(readFileSync(new URL("../testing/467b11b62.json", import.meta.url), "utf8")) as Released;
const SHARED = "file:///srv/checkpoints";
const OWN = "s3://patina-11604-0/some/prefix?endpoint=http%3A%2F%2F127.0.0.1%3A23125";
const OWN_KEY = "checkpoint-8bd02beed6f13740.json";
const SHARED_KEY = "checkpoint-b9b5b0c9f0883c4a.json";
const VARIABLES = { AWS_ACCESS_KEY_ID: "GK000000000000000000000000", AWS_SECRET_ACCESS_KEY: "1".repeat(64) };

let dir: string;
let fleet: FleetDir;
const at = (path: string): string => join(dir, path);
const readJson = (path: string): object => JSON.parse(readFileSync(at(path), "utf8")) as object;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-released-stores-"));
  vi.setSystemTime(released.writtenAt); // The fixture's certificates are valid at this time.
  for (const [name, bytes] of Object.entries(released.files)) {
    mkdirSync(dirname(at(name)), { recursive: true });
    writeFileSync(at(name), Buffer.from(bytes, "base64"), { mode: 0o600 });
  }
  fleet = new FleetDir(at("patina-fleet"));
});
afterEach(() => {
  vi.useRealTimers();
  rmSync(dir, { recursive: true });
});

test("the plan keeps both stores and the revoked neighbour when it is rewritten", () => {
  const saved = readJson("patina-fleet/fleet.json");
  fleet.write(fleet.read());
  expect(readJson("patina-fleet/fleet.json")).toMatchObject(saved);
  expect(fleet.read()).toMatchObject({
    checkpoints: SHARED,
    own_stores: { iad: OWN },
    machines: [{ name: "global-1" }, { name: "iad-1", revoked_neighbour: { name: "router-2", forced: true } }],
  });
});

test("each cluster gets the key and the credentials of its store", () => {
  const storeOf = (cluster: string): unknown => {
    const { key, ...store } = fleet.storeOf(cluster);
    return { ...store, key: keyFileNameOf(must(key, "a key")) };
  };
  expect(storeOf("iad")).toEqual({ url: OWN, key: OWN_KEY, variables: VARIABLES, formerKeyFiles: [SHARED_KEY] });
  expect(storeOf("global")).toEqual({ url: SHARED, key: SHARED_KEY, formerKeyFiles: [] });
});

test("a new join bundle has the same keys and settings as the released one", async () => {
  const plan = fleet.read();
  const { config, files, ...settings } = await readJoinBundle(at("iad-1.machine"));
  const bundle = await joinBundleFor(fleet, plan, must(plan.machines[1], "the worker"));
  expect(bundle).toMatchObject(settings);
  expect(parse(bundle.config)).toMatchObject(parse(config));
  expect(bundle.files).toEqual(expect.arrayContaining([...files]));
});

test("the released join bundle installs the store's URL, key and credentials", async () => {
  const bundle = await readJoinBundle(at("iad-1.machine"));
  expect(bundle).toMatchObject(readJson("iad-1.machine"));
  installJoinBundle(bundle, { etc: at("etc"), data: at("data") });
  expect(parse(readFileSync(at("etc/iad.toml"), "utf8"))).toMatchObject({
    checkpoint: { store: OWN, key_file: at(`etc/tls/iad/${OWN_KEY}`) },
  });
  expect(readJson(`etc/tls/iad/${OWN_KEY}`)).toEqual(readJson("patina-fleet/stores/iad/checkpoint-key.json"));
  expect(readEnvironmentFile(readFileSync(at("etc/iad.env")), "iad.env").variables).toEqual(VARIABLES);
});
