/**
 * `iad` leaves an encrypted directory for a bucket, for which its agents have no credentials yet, while `fra` stays on the last release. The tests build
 * on each other.
 */
import { cpSync, readdirSync, readFileSync, symlinkSync, unlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { needs, needsAll } from "@patina/base/testing";
import { loadStoreKey, markMoved, type ObjectStore, openObjectStore, readKeyRing } from "@patina/checkpoint";
import { startMinioServer } from "@patina/checkpoint/testing";
import { API } from "@patina/contract";
import { readCredentialsFile, readEnvironmentFile } from "@patina/provisioning";
import { buildRelease, type Fleet, type Host, LAST_RELEASE, needsRelease, outputOf, runPatina } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { put, WITHIN_MS } from "../testing/replicas.ts";
import { directoryOf, failure, moveStore, storeAt, storeUrl, takeBase } from "../testing/stores.ts";
import { machineIds } from "../testing/workers.ts";

vi.setConfig({ testTimeout: 400_000, hookTimeout: 400_000 });

const NEEDS = needsAll(needs("minio"), needsRelease(LAST_RELEASE));

let minio: Awaited<ReturnType<typeof startMinioServer>> | undefined;
let fleet: Fleet;
let iad: Host;
let fra: Host;
let shared: ObjectStore;
let own: ObjectStore;
let bundles: string;
/** By region, the checkpoint that the last release took of the row `early`. */
const early = new Map<Host, string>();

const moveIad = async (...flags: string[]) => moveStore(fleet, own.url, "--region", "iad", ...flags);
const released = async (...args: string[]) => runPatina(args, fleet.env, fleet.release);
const restoreOf = (host: Host): string[] => [
  "region",
  "restore",
  "--region",
  host.cluster,
  "--from",
  early.get(host) ?? "",
  "--replace",
];

async function expectMachines(host: Host, ...ids: string[]): Promise<void> {
  await expect.poll(async () => machineIds(host), { timeout: WITHIN_MS }).toEqual(ids);
}

async function start(): Promise<void> {
  minio = await startMinioServer();
  const url = new URL(await minio.newStoreUrl());
  url.searchParams.delete("profile");
  const profiles = minio.env["AWS_SHARED_CREDENTIALS_FILE"] ?? "";
  const keyLines =
    readFileSync(profiles, "utf8")
      .match(/^aws_.*/gm)
      ?.slice(0, 2) ?? [];
  writeFileSync(profiles, ""); // No process may find the bucket's key by itself.
  const release = buildRelease(LAST_RELEASE);
  fleet = await startQuietFleet(
    { global: 1, iad: 1, fra: 1 },
    {},
    { release, madeBy: release, initFlags: ["--encrypt"] },
  );
  const file = join(fleet.dir, "iad.env");
  writeFileSync(file, keyLines.map((line) => line.replace(/^\w+/, (name) => name.toUpperCase())).join("\n"));
  writeFileSync(join(fleet.dir, "wrong.env"), "AWS_ACCESS_KEY_ID=wrong\nAWS_SECRET_ACCESS_KEY=wrong\n");
  [shared, own] = [
    openObjectStore(fleet.checkpoints),
    openObjectStore(url.href, { credentials: readCredentialsFile(file) }),
  ];
  [iad, fra] = [fleet.host("iad-1"), fleet.host("fra-1")];
  for (const host of [iad, fra]) {
    await put(host, ["early"]);
    early.set(host, await takeBase(host));
  }
}

afterAll(async () => {
  await (fleet as Fleet | undefined)?.stop();
  await minio?.stop();
});

describe("the move", NEEDS, () => {
  beforeAll(start);

  test("wrong credentials and an absent host move nothing", async () => {
    expect(await moveIad("--credentials", join(fleet.dir, "wrong.env"))).toSatisfy(failure("object-store-"));
    await iad.stop();
    expect(await moveIad("--credentials", join(fleet.dir, "iad.env"))).toSatisfy(failure("do not answer"));
    expect([await shared.list("v1/iad/moved/"), await own.list("v1/")]).toEqual([[], []]);
    await outputOf(released("fleet", "list"));
    cpSync(directoryOf(fleet), join(fleet.dir, "old-directory"), { recursive: true });
    for (const host of [iad, fleet.host("global-1")]) await host.upgrade();
  });

  test("a move that was interrupted after its marker stops only iad, and continues", async () => {
    // A broken link in the place of the marker's folder ends the command just before it commits.
    const link = join(fleet.dir, "checkpoints/v1/iad/moved");
    symlinkSync("nowhere", link);
    expect(await moveIad()).toSatisfy(failure("marking iad"));
    unlinkSync(link);
    await markMoved(shared, own.url, "iad");
    await expect(takeBase(iad)).rejects.toMatchObject({ code: "object-store-moved" });
    await takeBase(fra);
    expect(await moveStore(fleet, storeUrl(fleet, "all"))).toSatisfy(failure("--region iad"));

    const moved = await moveIad();
    expect(moved.status, moved.stderr).toBe(0);
    expect(moved.stderr).toMatch(
      /stores\/iad\/checkpoint-key.json is the only key[^]*replace that store's credentials/,
    );
    bundles = moved.stdout;
    expect(bundles.trim().split("\n")).toHaveLength(1);
    expect([await storeAt(iad), await storeAt(fra)]).toEqual([own.url, shared.url]);
  });

  test("the bucket has only iad, under a new key and a new internal key", async () => {
    expect((await own.list("v1/")).filter(({ key }) => !key.startsWith("v1/iad/"))).toEqual([]);
    const sharedKey = await readKeyRing(join(directoryOf(fleet), "checkpoint-key.json"));
    const ownKey = await readKeyRing(join(directoryOf(fleet), "stores/iad/checkpoint-key.json"));
    await expect(loadStoreKey(own, sharedKey)).rejects.toMatchObject({ code: expect.stringContaining("sealing") });
    expect((await loadStoreKey(own, ownKey))?.key).not.toEqual((await loadStoreKey(shared, sharedKey))?.key);
  });

  test("an outdated directory fails, instead of using the shared store", async () => {
    expect(await fleet.patina(...restoreOf(iad), "--fleet", join(fleet.dir, "old-directory"))).toSatisfy(
      failure("object-store-moved"),
    );
  });
});

describe("after the move", NEEDS, () => {
  test("each region is restored alone, before any host has its new bundle", async () => {
    for (const host of [iad, fra]) {
      await put(host, ["late"]);
      await host.client.call(API.drillCheckpoint, { path: { id: await takeBase(host) } });
    }
    await outputOf(fleet.patina(...restoreOf(iad)));
    await expectMachines(iad, "early");
    await expectMachines(fra, "early", "late");
    await outputOf(fleet.patina(...restoreOf(fra), "--addr", iad.api));
    await expectMachines(fra, "early");
  });

  test("commands find the key and credentials of each store", async () => {
    const listed = await outputOf(fleet.patina("checkpoint", "list"));
    for (const id of early.values()) expect(listed).toContain(id);
    await outputOf(fleet.patina("checkpoint", "verify"));
    await outputOf(fleet.patina("checkpoint", "doctor", "--region", "iad"));
    await outputOf(fleet.patina("checkpoint", "export", own.url, join(fleet.dir, "iad.db"), "--region", "iad"));
    const withShell = {
      ...fleet.env,
      PATINA_STORE_CREDENTIALS: "shell",
      AWS_ACCESS_KEY_ID: "wrong",
      AWS_SECRET_ACCESS_KEY: "wrong",
    };
    expect(await runPatina(["checkpoint", "list", "--region", "iad"], withShell)).toSatisfy(failure("object-store-"));
  });

  test("both regions recover from lost disks, and the router shows no outdated checkpoints meanwhile", async () => {
    await fleet.deliver(bundles);
    expect(readdirSync(join(iad.etc, "tls/iad")).filter((name) => name.startsWith("checkpoint-"))).toHaveLength(1);
    iad.env = { ...iad.env, ...readEnvironmentFile(readFileSync(join(iad.etc, "iad.env")), "iad.env").variables };
    for (const host of [iad, fra]) await host.loseDisk();
    const pointsOf = async (region: string): Promise<string> =>
      (await fleet.host("global-1").fetch(`/v1/regions/${region}/restore-points`)).text();
    expect(await pointsOf("iad")).toContain("not in this agent's store");
    expect(await pointsOf("fra")).toContain(early.get(fra));
    await outputOf(fleet.patina("checkpoint", "verify"));
    for (const host of [iad, fra]) {
      await host.start();
      await expectMachines(host, "early");
    }
  });

  test("a rotation of iad's key does not wait for other clusters", async () => {
    fleet.upgradeCommand();
    await outputOf(fleet.patina("checkpoint", "rotate-key", "--region", "iad"));
    await fleet.deliver(
      await outputOf(fleet.provision("renew", "--region", "iad", "--out", join(fleet.dir, "machines"))),
    );
    await outputOf(fleet.patina("checkpoint", "rotate-key", "--region", "iad", "--retire", "--yes"));
    const id = await takeBase(iad);
    expect(await outputOf(fleet.patina("checkpoint", "verify", "--region", "iad"))).toContain(id);
  });

  test("a plain move takes only the clusters of the shared store, and the routers can leave it too", async () => {
    expect(await moveStore(fleet, own.url)).toSatisfy(failure("cannot be merged"));
    const [rest, routers] = [storeUrl(fleet, "rest"), storeUrl(fleet, "routers")];
    await outputOf(moveStore(fleet, rest, "--encrypt"));
    expect(readdirSync(join(fleet.dir, "rest/v1"))).toEqual(["fra", "global"]);
    await outputOf(moveStore(fleet, routers, "--global"));
    expect(await Promise.all(fleet.hosts().map(storeAt))).toEqual([routers, own.url, rest]);
    for (const host of fleet.hosts()) await takeBase(host);
  });
});
