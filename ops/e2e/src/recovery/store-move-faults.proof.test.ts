/** One fleet moves from a plain directory to an encrypted one, with everything that can come between. The tests build on each other. */
import { cpSync, existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { markMoved, openObjectStore, readKeyRing } from "@patina/checkpoint";
import { API } from "@patina/contract";
import { type Fleet, type Host, outputOf, patinaIn, runPatina, until, untilJoined } from "@patina/testkit";
import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { enrol, joinToken } from "../testing/enrolling.ts";
import { startQuietFleet } from "../testing/fleets.ts";
import { expectRows, put, WITHIN_MS } from "../testing/replicas.ts";
import { directoryOf, expectRestoredRows, failure, moveStore, storeAt, storeUrl, takeBase } from "../testing/stores.ts";

vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 });

let fleet: Fleet;
let signer: Host;
let absent: Host;
let enrolled: Host;
let token: string;
let next: string;
/** What the move has printed. */
let hostFiles: string;

beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 2 });
  [signer, absent, next] = [fleet.host("iad-1"), fleet.host("iad-2"), storeUrl(fleet, "next")];
  await fleet.addSigner(signer);
  ({ token } = await joinToken(fleet));
  enrolled = await addEnrolled();
  await put(signer, ["a"]);
  return async () => fleet.stop();
});

async function addEnrolled(): Promise<Host> {
  const host = fleet.blankHost("iad");
  await outputOf(enrol(host, signer, token));
  await host.start();
  await untilJoined(fleet.hosts());
  return host;
}

const restore = async (...flags: string[]) =>
  fleet.patina("region", "restore", "--region", "iad", "--from", "latest", "--replace", ...flags);
const reports = async (host: Host, words: string): Promise<boolean> =>
  JSON.stringify(await host.readiness()).includes(words);

test("a store in use, another fleet's directory and a request without a mark move nothing", async () => {
  await takeBase(signer);
  cpSync(join(fleet.dir, "checkpoints"), join(fleet.dir, "used"), { recursive: true });
  expect(await moveStore(fleet, storeUrl(fleet, "used"))).toSatisfy(failure("is in use already"));

  const other = ["--dir", join(fleet.dir, "staging")];
  await outputOf(runPatina(["fleet", "init", "--region", "iad", "--checkpoints", fleet.checkpoints, ...other]));
  expect(await runPatina(["fleet", "move-store", next, ...other])).toSatisfy(failure("store-foreign"));

  for (const step of ["check", "pause", "switch"] as const) {
    const asked = signer.client.call(API.stepStoreMove, { body: { step, store: storeUrl(fleet, "used") } });
    await expect(asked).rejects.toMatchObject({ code: "store-differs" });
  }
  expect(await fleet.patina("fleet", "init", "--region", "iad", "--encrypt")).toSatisfy(failure("move-store"));
  expect(await storeAt(signer)).toBe(fleet.checkpoints);
});

test("a forged mark stops the checkpoints, says so, and leads nowhere", async () => {
  const [store, stranger] = [openObjectStore(fleet.checkpoints), storeUrl(fleet, "stranger")];
  await markMoved(store, stranger);
  await absent.restart();
  await until("the agent reports the mark", async () => reports(absent, "marked as moved"));
  await expect(takeBase(absent)).rejects.toMatchObject({ code: "object-store-moved" });
  expect([await storeAt(absent), existsSync(join(fleet.dir, "stranger"))]).toEqual([fleet.checkpoints, false]);
  for (const { key } of await store.list("sealing/")) await store.delete(key);
  await until("the finding is gone", async () => !(await reports(absent, "marked as moved")));
});

test("a copy whose newest checkpoint cannot be restored leaves the fleet where it is", async () => {
  const store = openObjectStore(fleet.checkpoints);
  for (const { key } of await store.list("v1/iad/img/")) await store.delete(key);
  expect(await moveStore(fleet, next, "--encrypt")).toSatisfy(failure("cannot be restored"));
  await put(signer, ["b"]);
  await takeBase(signer);
  expect(await storeAt(signer)).toBe(fleet.checkpoints);
});

test("after an interruption at the mark neither store opens a generation, and the same command finishes", async () => {
  await absent.stop();
  await until("the members know that it has left", async () => {
    const known = await Promise.all([signer, enrolled].map(async (host) => host.members()));
    return known.flat().every(({ meta, state }) => meta.api !== absent.api || state !== "alive");
  });
  cpSync(directoryOf(fleet), join(fleet.dir, "old-directory"), { recursive: true });
  const former = openObjectStore(fleet.checkpoints);
  await markMoved(former, next);
  const before = await former.list("v1/iad/m/");
  expect(await restore()).toSatisfy(failure("object-store-moved"));
  expect(await moveStore(fleet, storeUrl(fleet, "third"))).toSatisfy(failure(`moved to ${next}`));

  const moved = await moveStore(fleet, next, "--encrypt");
  expect(moved, moved.stderr).toMatchObject({ status: 0, stderr: expect.stringContaining("iad-2 has not switched") });
  hostFiles = moved.stdout;
  expect([await storeAt(signer), await storeAt(enrolled)]).toEqual([next, next]);
  expect(await former.list("v1/iad/m/")).toEqual(before);
  await put(enrolled, ["c"]);
  const id = await takeBase(enrolled);
  await enrolled.client.call(API.drillCheckpoint, { path: { id } });
  expect(await outputOf(fleet.patina("checkpoint", "list"))).toContain(id);
  expect(await runPatina(["checkpoint", "list", next])).toMatchObject({ status: 37 });
  const { names } = await readKeyRing(join(directoryOf(fleet), "checkpoint-key.json"));
  expect(signer.log() + moved.stderr).not.toContain(names);
});

test("a restore that is pointed at the former store names the new one", async () => {
  const named = failure(`moved to ${next}`);
  expect(await restore("--store", fleet.checkpoints)).toSatisfy(named);
  expect(await restore("--fleet", join(fleet.dir, "old-directory"))).toSatisfy(named);
  const asSource = await restore("--source", fleet.checkpoints, "--dry-run");
  expect(asSource).toMatchObject({ status: 0, stderr: expect.stringContaining(`moved to ${next}`) });
});

test("the absent host serves, names the new store, and switches with the next run", async () => {
  await absent.start();
  await expectRows(fleet, ["a", "b", "c"]);
  await until("the agent reports the move", async () => reports(absent, `moved to ${next}`));
  hostFiles = await outputOf(moveStore(fleet, next));
  await takeBase(absent);
  await until("the finding is gone", async () => !(await reports(absent, "marked as moved")));
});

test("agents keep the new store through a restart and a restore, with their old configuration", async () => {
  await enrolled.restart();
  await outputOf(enrolled.run([process.execPath, patinaIn(fleet.installed), "config", "check", enrolled.config]));
  await outputOf(restore());
  await expectRestoredRows(fleet, ["a", "b", "c"]);
  expect(await Promise.all(fleet.hosts().map(storeAt))).toEqual([next, next, next]);
});

test("host files and signers hand out the key, also after a rotation", async () => {
  await fleet.deliver(hostFiles);
  await absent.restart();
  expect(readdirSync(join(absent.disk, "iad")).filter((name) => name.endsWith(".json"))).toEqual([]);
  const newcomer = await addEnrolled();
  await expectRestoredRows(fleet, ["a", "b", "c"]);

  const rotate = ["checkpoint", "rotate-key", next, "--key-file", join(directoryOf(fleet), "checkpoint-key.json")];
  await outputOf(fleet.patina(...rotate));
  expect(await fleet.patina(...rotate, "--retire")).toSatisfy(failure("may still need an old key"));
  await fleet.deliver(await outputOf(fleet.patina("fleet", "renew", "--out", join(fleet.dir, "machines"))));
  const hasBoth = async ({ client }: Host) => (await client.call(API.getFleet)).checkpoint_keys?.length === 2;
  for (const host of fleet.hosts()) await until(`${host.name} has the new key`, async () => hasBoth(host), WITHIN_MS);
  await outputOf(fleet.patina(...rotate, "--retire"));
  for (const host of [newcomer, signer, enrolled]) await takeBase(host);
});

test("a restore says when the routers know a later time than a store that was left by hand", async () => {
  const other = await startQuietFleet({ global: 1, iad: 1 });
  onTestFinished(async () => other.stop());
  await takeBase(other.host("iad-1"));
  const dryRun = async () => other.patina("region", "restore", "--region", "iad", "--from", "latest", "--dry-run");
  expect(await dryRun()).toMatchObject({ status: 0, stderr: expect.not.stringContaining("another store") });
  const laterMs = other.nowMs() + 3_600_000;
  await other.skip({ hours: 1 });
  const isHeard = async (): Promise<boolean> =>
    (await other.client("global-1").call(API.listRegions)).regions.some(({ heartbeatMs }) => heartbeatMs >= laterMs);
  await until("the router has a later heartbeat", async () => isHeard().catch(() => false), WITHIN_MS);
  expect(await dryRun()).toMatchObject({ status: 0, stderr: expect.stringContaining("another store") });
});
