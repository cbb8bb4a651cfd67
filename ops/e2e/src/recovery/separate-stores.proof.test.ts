/**
 * Operates a fleet whose clusters have their own stores, users and printed policies on a real MinIO. The global tier
 * has its own store from the start, and the regions move to theirs. The agents of fra may not delete. Each test
 * continues with the fleet that the previous test has left.
 */
import { randomBytes } from "node:crypto";
import { copyFileSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { needs } from "@patina/base/testing";
import { guardWrites, openCheckpointStore, prune } from "@patina/checkpoint";
import { API } from "@patina/contract";
import { FleetDir, readEnvironmentFile } from "@patina/provisioning";
import { type CommandResult, type Fleet, type Host, outputOf, Runbook, runPatina, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { enrol, joinToken } from "../testing/enrolling.ts";
import { SCHEDULED, startQuietFleet } from "../testing/fleets.ts";
import { BUCKET, keysOf, MinioBucket, variablesOf } from "../testing/minio-bucket.ts";
import { put, WITHIN_MS } from "../testing/replicas.ts";
import { generationAt, untilCheckpointed } from "../testing/restores.ts";
import { directoryOf, expectRestoredRows, failure, storeAt, takeBase } from "../testing/stores.ts";

/** These also name each cluster's first prefix and user. */
const CLUSTERS = ["global", "iad", "fra"];
const IAD = ["--region", "iad"];
const DENIED = { code: "object-store-access-denied" };
const SEPARATE = /access to others +good.*\naccess from others +good/;
const DAY_MS = 86_400_000;

let bucket: MinioBucket;
let fleet: Fleet;

const keyOf = (cluster: string): string => join(directoryOf(fleet), "stores", cluster, "checkpoint-key.json");
const envFileOf = ({ etc, cluster }: Host): string => join(etc, `${cluster}.env`);
const toFiles = (): string[] => ["--out", join(fleet.dir, "machines")];

/** Runs a command with a user's credentials in the operator's shell, which otherwise has none. */
async function patinaAs(user: string, ...args: readonly string[]): Promise<CommandResult> {
  return runPatina(args, { ...fleet.env, ...variablesOf(user) });
}

/** Starts or restarts an agent with its environment file, as systemd does. */
async function boot(host: Host): Promise<void> {
  host.env = { ...host.env, ...readEnvironmentFile(readFileSync(envFileOf(host)), "").variables };
  await host.restart();
}

async function expectRecoveryFromEmptyDisks(ids: readonly string[]): Promise<void> {
  await untilCheckpointed(fleet.host("iad-1"));
  await fleet.loseDisks("iad");
  await boot(fleet.host("iad-1"));
  await expectRestoredRows(fleet, ids);
}

/** Repeats a command that refuses until the agents have loaded their new files. */
async function untilAccepted(...args: readonly string[]): Promise<string> {
  let result: CommandResult | undefined;
  const isAccepted = async (): Promise<boolean> => (result = await fleet.patina(...args)).status === 0;
  await until(() => `${args.join(" ")} succeeds: ${result?.stderr}`, isAccepted, WITHIN_MS);
  return result?.stdout ?? "";
}

describe("separate stores on MinIO", needs("minio", "mcli"), () => {
  beforeAll(async () => {
    bucket = await MinioBucket.start();
    for (const name of ["shared", ...CLUSTERS]) await bucket.addUser(name, name, name === "fra" ? "writer" : "full");
    await bucket.addUser("pruner", "fra", "pruner");
    await bucket.addUser("iad-new", "iad");
    const options = { checkpoints: bucket.url("shared"), initFlags: ["--encrypt", "--retention", "none"] };
    fleet = await startQuietFleet({ iad: 0, fra: 0 }, SCHEDULED, options);
    await outputOf(patinaAs("shared", "fleet", "init", "--env", ...Object.keys(variablesOf("shared"))));
    const credentials = ["--credentials", bucket.credentials("global")];
    await outputOf(fleet.provision("set-store", bucket.url("global"), "--global", ...credentials));
    for (const cluster of CLUSTERS) await boot(await fleet.install(cluster));
    await fleet.addSigner(fleet.host("iad-1"));
    for (const host of fleet.workers) await put(host, ["a"]);
    for (const host of fleet.hosts()) await untilCheckpointed(host);
  });
  afterAll(async () => {
    try {
      await fleet.stop();
    } finally {
      await bucket.server.stop();
    }
  });

  test("a move of the shared store leaves the global tier in its own", async () => {
    await bucket.grant("shared", "shared-2");
    await fleet.deliver(
      await outputOf(patinaAs("shared", "fleet", "move-store", bucket.url("shared-2"), ...toFiles())),
    );
    const stores = await Promise.all(fleet.hosts().map(storeAt));
    expect(stores).toEqual(["global", "shared-2", "shared-2"].map((prefix) => bucket.url(prefix)));
  });

  test("doctor says what the shared store allows, until the regions have moved", async () => {
    const examineShared = async (): Promise<string> =>
      outputOf(patinaAs("shared", "checkpoint", "doctor", bucket.url("shared-2")));
    expect(await examineShared()).toMatch(/fra, iad share this store.*roll them back/);
    expect((await fleet.patina("checkpoint", "policy", ...IAD)).stderr).toContain("share this store");
    for (const host of fleet.workers) {
      const { cluster } = host;
      const flags = ["--region", cluster, "--credentials", bucket.credentials(cluster), ...toFiles()];
      const bundles = await outputOf(patinaAs("shared", "fleet", "move-store", bucket.url(cluster), ...flags));
      expect(await storeAt(host)).toBe(bucket.url(cluster));
      await takeBase(host);
      await fleet.deliver(bundles);
      await boot(host);
    }
    expect(await examineShared()).toContain("fra, iad moved away");
    expect(new FleetDir(directoryOf(fleet)).read().checkpoints).toBeUndefined();
    await bucket.disable("shared");
    for (const cluster of CLUSTERS) {
      const examined = await outputOf(fleet.patina("checkpoint", "doctor", "--region", cluster));
      expect(examined).toContain(`no cluster but ${cluster} has`);
      expect(examined).not.toContain("cannot be read");
      expect(examined).toMatch(SEPARATE);
      await outputOf(fleet.patina("checkpoint", "verify", "--drill", "--region", cluster));
    }
    expect(await outputOf(fleet.patina("checkpoint", "policy", ...IAD))).toContain("backups/iad/v1/*");
  });

  test("a host's credentials can neither read, list, write nor delete another cluster's objects", async () => {
    for (const host of fleet.hosts()) {
      const user = host.cluster;
      expect(readFileSync(envFileOf(host), "utf8").match(/secret-of-[\w-]+/g)).toEqual([keysOf(user).secret]);
      for (const other of CLUSTERS.filter((it) => it !== user)) {
        const theirs = bucket.open(other, user);
        for (const folder of ["v1/", "sealing/"]) {
          const { key } = must((await bucket.open(other, other).list(folder))[0], `an object in ${folder}`);
          await expect(theirs.get(key)).rejects.toMatchObject(DENIED);
          await expect(theirs.list(folder)).rejects.toMatchObject(DENIED);
          await expect(theirs.delete(key)).rejects.toMatchObject(DENIED);
          // Patina's own client would already stop at its test of conditional writes.
          const upload = ["put", host.config, `${BUCKET}/${other}/${key}`];
          await expect(bucket.server.mc(upload, keysOf(user))).rejects.toThrow(/Insufficient permissions/);
        }
      }
      await bucket.server.mc(["put", host.config, `${BUCKET}/${user}/doctor/upload`], keysOf(user));
      for (const prefix of ["", `${user}-2`, `${user}/nested`]) {
        await expect(bucket.open(prefix, user).list("")).rejects.toMatchObject(DENIED);
        await expect(bucket.open(prefix, user).putIfAbsent("v1/a", randomBytes(1))).rejects.toMatchObject(DENIED);
      }
    }
  });

  test("credentials that may delete cannot destroy an object's versions", async () => {
    await bucket.open("iad", "iad").putIfAbsent("doctor/kept", Buffer.from("kept"));
    const path = `${BUCKET}/iad/doctor/kept`;
    const { versionID } = JSON.parse(await bucket.server.mc(["stat", "--json", path])) as { versionID: string };
    await expect(bucket.server.mc(["rm", "--version-id", versionID, path], keysOf("iad"))).rejects.toThrow("Denied");
    await bucket.open("iad", "iad").delete("doctor/kept");
    expect(await bucket.server.mc(["cat", "--version-id", versionID, path])).toBe("kept");
  });

  test.each([
    { cluster: "iad", user: "iad" },
    { cluster: "fra", user: "pruner" },
  ])("the user $user prunes $cluster", async ({ cluster, user }) => {
    const shell = { ...fleet.env, ...variablesOf(user), PATINA_STORE_CREDENTIALS: "shell" };
    await outputOf(runPatina(["checkpoint", "prune", "--yes", "--region", cluster], shell));
    const unused = `v1/${cluster}/img/00/${"0".repeat(64)}`;
    await bucket.open(cluster, cluster).putIfAbsent(unused, randomBytes(1));
    // Marking and sweeping each wait for a day of the store's clock, which cannot be set on MinIO.
    const { url } = bucket.open(cluster, user);
    const store = await openCheckpointStore(url, { keyFile: keyOf(cluster), entropy: randomBytes });
    for (const days of [1.5, 3]) {
      const now = async (): Promise<number> => (await store.now()) + days * DAY_MS;
      const objects = { ...guardWrites(store, async () => undefined), now };
      await prune({ objects, cluster, policy: "standard", noted: [], by: "test", isDryRun: false, force: false });
    }
    expect(await store.head(unused)).toBeUndefined();
    await outputOf(fleet.patina("checkpoint", "verify", "--region", cluster));
  });

  test("each region is rolled back alone, and empty disks are restored", async () => {
    for (const host of fleet.workers) {
      expect(await generationAt(host)).toBe(1);
      const id = await takeBase(host);
      await put(host, ["mistake"]);
      const json = await outputOf(
        fleet.patina("region", "rollback", "--region", host.cluster, "--to", id, "-o", "json"),
      );
      expect(JSON.parse(json)).not.toHaveProperty("mayBeRunning");
      expect((await host.client.query("SELECT id FROM machines")).rows).toEqual([["a"]]);
    }
    await put(fleet.host("iad-1"), ["b"]);
    await expectRecoveryFromEmptyDisks(["a", "b"]);
  });

  test("a restore warns if its fleet file has an outdated address for a running region", async () => {
    const { name, ip, ports } = fleet.host("iad-1");
    const file = join(fleet.dir, "outdated.json");
    const regions = { iad: [{ name, api: `https://${ip}:${ports.postgres}` }] };
    const store = { checkpoints: bucket.url("iad"), checkpoint_key_file: keyOf("iad") };
    writeFileSync(file, JSON.stringify({ regions, global: [], ...store }));
    const flags = [...IAD, "--fleet", file, "--dry-run", "-o", "json"];
    const { stdout, stderr } = await patinaAs("iad", "region", "restore", "--from", "latest", ...flags);
    expect(stderr).toMatch(/warning: no agent of iad responds.*ROLLED BACK/);
    expect(JSON.parse(stdout)).toHaveProperty("mayBeRunning.checkpoint");
    expect(await patinaAs("iad", "region", "rollback", "--to", "latest", ...flags)).toSatisfy(
      failure("no agent of iad"),
    );
  });

  test("a host enrols, and follows a rotation of its region's key", async () => {
    const host = fleet.blankHost("iad");
    copyFileSync(bucket.credentials("iad"), envFileOf(host));
    await outputOf(enrol(host, fleet.host("iad-1"), (await joinToken(fleet)).token));
    await boot(host);
    await expectRestoredRows(fleet, ["a", "b"]);
    await takeBase(host);

    const keyOfFra = readFileSync(keyOf("fra"));
    await outputOf(fleet.patina("checkpoint", "rotate-key", ...IAD));
    await fleet.deliver(await outputOf(fleet.provision("renew", ...IAD, ...toFiles())));
    for (const { name, client } of fleet.hosts("iad")) {
      const hasBoth = async (): Promise<boolean> => (await client.call(API.getFleet)).checkpoint_keys?.length === 2;
      await until(`${name} has the new key`, hasBoth, WITHIN_MS);
    }
    await outputOf(fleet.patina("checkpoint", "rotate-key", ...IAD, "--retire"));
    for (const each of fleet.hosts()) await takeBase(each);
    expect(readFileSync(keyOf("fra"))).toEqual(keyOfFra);
  });

  test("after the steps for a stolen host, neither its credentials nor its key open the store", async () => {
    const [kept, stolen] = [fleet.host("iad-1"), fleet.host("iad-2")];
    const oldKey = join(fleet.dir, "old-key.json");
    copyFileSync(keyOf("iad"), oldKey);
    const values = {
      HOST: stolen.name,
      REGION: "iad",
      CREDENTIALS: bucket.credentials("iad-new"),
      NEW_STORE: bucket.url("iad-2"),
      NEW_CREDENTIALS: bucket.credentials("iad-2"),
    };
    const page = new Runbook("../guide/operate/keys#A stolen host", async (...args) =>
      fleet.patina(...args.flatMap((arg) => (arg === "--ssh" ? toFiles() : arg))),
    );

    await bucket.disable("iad");
    await put(kept, ["c"]);
    await page.next("workers remove", values);
    await page.next("fleet set-store", values);
    await fleet.deliver(await page.next("fleet renew", values));
    await boot(kept);
    for (const command of ["token list", "members", "events"]) await page.next(command, values);
    for (let round = 0; round < 3; round++)
      await fleet.deliver(await untilAccepted("fleet", "rotate", ...IAD, ...toFiles()));
    await bucket.addUser("iad-2", "iad-2");
    const bundles = await page.next("fleet move-store", values);
    await takeBase(kept);
    await fleet.deliver(bundles);
    await boot(kept);
    await bucket.disable("iad-new");
    await outputOf(fleet.patina("checkpoint", "create", ...IAD));
    expect(await page.next("checkpoint doctor", values)).toMatch(SEPARATE);
    expect(page.left).toEqual([]);

    for (const prefix of ["iad", "iad-2"])
      await expect(bucket.open(prefix, "iad").list("v1/")).rejects.toMatchObject({ code: "object-store-key-unknown" });
    const listWith = async (key: string): Promise<CommandResult> =>
      runPatina(["checkpoint", "list", values.NEW_STORE, "--key-file", key], variablesOf("iad-2"));
    expect(await listWith(oldKey)).toSatisfy(failure("sealing-key-wrong"));
    await outputOf(listWith(keyOf("iad")));
    await fleet.discard(stolen, "kill");
    await expectRecoveryFromEmptyDisks(["a", "b", "c"]);
  });

  test("every cluster refills an emptied bucket", async () => {
    await bucket.server.mc(["rm", "--recursive", "--force", "--versions", BUCKET]);
    for (const REGION of CLUSTERS) {
      const page = new Runbook("lost-bucket", fleet.patina);
      page.take("patina checkpoint verify"); // The agents may already have replaced what it would report as missing.
      // The page shows the output for iad, so the commands run without that comparison.
      for (const command of page.left)
        await outputOf(fleet.patina(...command.replace('"$REGION"', REGION).split(" ").slice(1)));
    }
    await expectRecoveryFromEmptyDisks(["a", "b", "c"]);
  });

  test("the fleet is rebuilt from its stores, credentials and keys alone", async () => {
    const copyOfKey = (cluster: string): string => join(fleet.dir, `kept-${cluster}.json`);
    for (const cluster of CLUSTERS) copyFileSync(keyOf(cluster), copyOfKey(cluster));
    for (const host of fleet.hosts()) await fleet.remove(host, "kill");
    for (const lost of [directoryOf(fleet), join(fleet.dir, "home")]) rmSync(lost, { recursive: true, force: true });
    await outputOf(fleet.patina("fleet", "init", ...IAD, "--region", "fra", "--retention", "none"));
    // These are the commands of lost-everything.md, adapted to separate stores as that page says.
    for (const cluster of CLUSTERS) {
      const [url, user] = cluster === "iad" ? [bucket.url("iad-2"), "iad-2"] : [bucket.url(cluster), cluster];
      const key = copyOfKey(cluster);
      const selected = cluster === "global" ? ["--global"] : ["--region", cluster];
      expect(await outputOf(patinaAs(user, "checkpoint", "list", url, "--key-file", key))).toContain(cluster);
      for (const command of [
        ["fleet", "set-store", url, "--checkpoint-key", key, "--credentials", bucket.credentials(user)],
        ["checkpoint", "adopt", url, "--ca", join(fleet.authority(cluster), "ca.crt"), "--key-file", key],
        ["region", "restore", "--from", "latest", "--fleet", directoryOf(fleet)],
      ])
        await outputOf(fleet.patina(...command, ...selected));
    }
    for (const cluster of CLUSTERS) await boot(await fleet.install(cluster));
    await outputOf(fleet.provision("list")); // The hosts' ports are not the usual ones.
    await outputOf(fleet.patina("verify", "--all", "--within", "60", "--fleet", directoryOf(fleet)));
    await expectRestoredRows(fleet, ["a", "b", "c"]);
    expect((await fleet.client("fra-2").query("SELECT id FROM machines")).rows).toEqual([["a"]]);
    for (const host of fleet.hosts()) await takeBase(host);
  });
});
