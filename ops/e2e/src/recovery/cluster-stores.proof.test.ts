/** A new fleet's backups on a real MinIO, whose user has only the policy that `patina checkpoint policy` prints. */
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { openStore } from "@patina/backup";
import { needs, needsAll } from "@patina/base/testing";
import { clusterStoreUrl, listCheckpoints } from "@patina/checkpoint";
import { FleetDir } from "@patina/provisioning";
import { buildRelease, type Fleet, LAST_RELEASE, needsRelease, outputOf, runPatina } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { MinioBucket, variablesOf } from "../testing/minio-bucket.ts";
import { put } from "../testing/replicas.ts";
import { directoryOf, expectRestoredRows, failure, storeAt, takeBase } from "../testing/stores.ts";
import { besideDirectory, listPorts } from "../testing/workstation.ts";

const CLUSTERS = ["global", "iad", "fra"];
const ROW = "planted-row";
const ENV_FLAGS = ["--env", ...Object.keys(variablesOf("first"))];

let bucket: MinioBucket;
let fleet: Fleet;

const patinaAs = (user: string): Fleet["patina"] => besideDirectory(fleet, variablesOf(user));
const keyOf = (cluster: string): string => new FleetDir(directoryOf(fleet)).secretsOf(cluster).keys.path;

describe(
  "a new fleet on hosts of the last release",
  needsAll(needs("minio", "mcli"), needsRelease(LAST_RELEASE)),
  () => {
    beforeAll(async () => {
      bucket = await MinioBucket.start();
      await bucket.addUser("first", "patina");
      for (const [name, value] of Object.entries(variablesOf("first"))) vi.stubEnv(name, value);
      const options = { checkpoints: bucket.url("patina"), initFlags: ENV_FLAGS, hasClusterStores: true };
      fleet = await startQuietFleet(
        { global: 1, iad: 1, fra: 1 },
        {},
        { ...options, release: buildRelease(LAST_RELEASE) },
      );
      vi.unstubAllEnvs();
      await listPorts(fleet);
      await put(fleet.host("iad-1"), [ROW]);
      for (const host of fleet.hosts()) await takeBase(host);
    });
    afterAll(async () => {
      await fleet?.stop();
      await bucket.server.stop();
    });

    test("the bucket alone reveals no row, and one cluster's key opens no other store", async () => {
      const objects = bucket.open("patina", "first");
      expect(await objects.list("v1/")).toEqual([]);
      const store = clusterStoreUrl(`${bucket.url("patina")}&profile=first`, "iad");
      const listWith = async (keyFile?: string) => listCheckpoints(await openStore({ store, keyFile }), "iad");
      expect(await listWith(keyOf("iad"))).toHaveLength(1);
      await expect(listWith()).rejects.toMatchObject({ code: "sealing-key-missing" });
      await expect(listWith(keyOf("fra"))).rejects.toMatchObject({ code: "sealing-key-wrong" });
      for (const { key } of await objects.list("by-cluster/"))
        expect(Buffer.from((await objects.get(key)) ?? []).includes(ROW), key).toBe(false);
      const modes = CLUSTERS.map(
        (cluster) => (JSON.parse(readFileSync(keyOf(cluster), "utf8")) as { mode: string }).mode,
      );
      expect(modes).toEqual(["encrypted", "encrypted", "encrypted"]);
    });

    test("doctor tests every store, and says that one access key reaches them all", async () => {
      const printed = await outputOf(patinaAs("first")("checkpoint", "doctor"));
      for (const cluster of CLUSTERS) expect(printed).toContain(`/by-cluster/${cluster}?`);
      expect(printed).toMatch(/access to others +advice .*listing and reading are allowed/);
      const policy = await outputOf(runPatina(["checkpoint", "policy", bucket.url("patina")]));
      expect(await outputOf(patinaAs("first")("checkpoint", "policy"))).toBe(policy);
    });

    test("the pruner's policy covers the clusters' stores", async () => {
      await bucket.addUser("pruner", "patina", "pruner");
      const store = bucket.open("patina/by-cluster/iad", "pruner");
      expect(await store.putIfAbsent("v1/iad/trash/test.json", Buffer.from("{}"))).toBe("created");
      await store.delete("v1/iad/trash/test.json");
      await expect(store.putIfAbsent("v1/iad/m/forged.json", Buffer.from("{}"))).rejects.toThrow("lack a permission");
      await outputOf(patinaAs("pruner")("checkpoint", "prune", "--region", "iad", "--yes"));
    });

    test("the last release's policy is reported before a fleet exists", async () => {
      const file = join(bucket.server.dir, "older.json");
      const url = bucket.url("older");
      writeFileSync(file, await outputOf(runPatina(["checkpoint", "policy", url], {}, buildRelease(LAST_RELEASE))));
      await bucket.addUser("older", "unused");
      await bucket.server.mc(["admin", "policy", "create", "minio", "older", file]);
      await bucket.server.mc(["admin", "policy", "attach", "minio", "older", "--user", "older"]);
      const dir = join(fleet.dir, "older");
      const init = ["fleet", "init", "--region", "iad", "--checkpoints", url, "--dir", dir];
      expect(await patinaAs("older")(...init)).toSatisfy(failure(`patina checkpoint policy '${url}'`));
      expect(existsSync(dir)).toBe(false);
      expect(await outputOf(patinaAs("older")("checkpoint", "doctor", url))).toContain("does not cover by-cluster/");

      // A workstation without access learns nothing, so the host has to report the policy.
      await outputOf(patinaAs("unknown")(...init));
      const bundle = join(dir, "bundle");
      const add = ["fleet", "add", "a", "--region", "iad", "--address", "127.0.0.1", "--dir", dir, "--out", bundle];
      expect(await patinaAs("older")(...add)).toSatisfy(failure("does not cover by-cluster/"));
      await outputOf(patinaAs("unknown")(...add));
      const places = ["--no-start", "--etc", join(dir, "etc"), "--data", join(dir, "data")];
      expect(await patinaAs("older")("join", bundle, ...places)).toSatisfy(failure("may not cover by-cluster/"));

      // The policy remains enough for a shared store.
      rmSync(dir, { recursive: true });
      for (const command of [[...init, "--no-encrypt"], add, ["join", bundle, ...places]])
        await outputOf(patinaAs("older")(...command));
    });

    test("the stores follow the fleet's new credentials, unless a cluster has its own", async () => {
      await bucket.addUser("second", "patina");
      await bucket.addUser("fra", "patina/by-cluster/fra");
      await outputOf(
        patinaAs("second")("fleet", "set-store", "--region", "fra", "--credentials", bucket.credentials("fra")),
      );
      await outputOf(patinaAs("second")("fleet", "init", ...ENV_FLAGS));
      await fleet.renew();
      await bucket.disable("first");
      expect(fleet.hosts().map(({ env }) => env["AWS_ACCESS_KEY_ID"])).toEqual(["second", "second", "fra"]);
      for (const host of fleet.hosts()) {
        await host.restart();
        await takeBase(host);
      }
    });

    test("the whole fleet moves to another URL, and a region restores itself from there", async () => {
      await bucket.grant("second", "next");
      await bucket.grant("fra", "next/by-cluster/fra");
      const before = readFileSync(keyOf("iad"), "utf8");
      const move = ["fleet", "move-store", bucket.url("next"), "--encrypt", "--out", join(fleet.dir, "machines")];
      await fleet.deliver(await outputOf(patinaAs("second")(...move)));
      for (const host of fleet.hosts()) expect(await storeAt(host)).toContain(`/next/by-cluster/${host.cluster}?`);
      expect(readFileSync(keyOf("iad"), "utf8")).not.toBe(before);
      await fleet.loseDisks("iad");
      await fleet.startAgents();
      await expectRestoredRows(fleet, [ROW]);
    });
  },
);
