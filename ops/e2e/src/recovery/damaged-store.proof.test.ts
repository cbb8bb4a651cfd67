/** Real agents and a damaged store: they wait or copy from a member, `patina status` says so, and a running region repairs the damage. */
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { PatinaClient } from "@patina/api/client";
import { EXIT, must } from "@patina/base";
import { chunkKeyOf, listCheckpoints, openObjectStore, readChain, readManifest } from "@patina/checkpoint";
import { watchStart } from "@patina/provisioning";
import { type Fleet, type Host, outputOf, succeeds, until } from "@patina/testkit";
import { beforeAll, expect, test, vi } from "vitest";
import { SCHEDULED, startQuietFleet } from "../testing/fleets.ts";
import { checkpointAt, expectRows, generationAt, untilCheckpointed } from "../testing/restores.ts";

vi.setConfig({ testTimeout: 180_000, hookTimeout: 120_000 });

const WITHIN_MS = 60_000;
let fleet: Fleet;
let first: Host;
let second: Host;

beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 2 });
  [first, second] = [fleet.host("iad-1"), fleet.host("iad-2")];
  await fleet.machines.spread("web", 4, fleet.workers);
  await fleet.untilEqual("iad");
  return async () => fleet.stop();
});

const latest = async (): Promise<string> =>
  (await readManifest(openObjectStore(fleet.checkpoints), "iad", "latest")).id;
const lost = async (): Promise<unknown> =>
  (JSON.parse(await outputOf(fleet.patina("checkpoint", "info", "-o", "json"))) as { lost: unknown }[])[0]?.lost;
const accepts = async ({ api }: Host, token: string): Promise<boolean> =>
  succeeds(new PatinaClient(api, { sign: async () => `Bearer ${token}` }).request("/v1/members"));

async function chunkOf(id: string): Promise<string> {
  const objects = openObjectStore(fleet.checkpoints);
  const chunk = must((await readManifest(objects, "iad", id)).content.chunks[0], "a chunk");
  return join(fileURLToPath(fleet.checkpoints), chunkKeyOf(objects, "iad", chunk));
}

/** A second call undoes the first. */
function flipBit(path: string): void {
  const bytes = readFileSync(path);
  const middle = bytes.length >> 1;
  writeFileSync(path, bytes.fill((bytes[middle] ?? 0) ^ 1, middle, middle + 1));
}

/** Returns what `patina status` prints once it names the agents that wait. */
async function startAndWait(): Promise<string> {
  const waits = (host: Host): number => host.log().split("waits rather than start with a loss").length;
  const before = fleet.workers.map(waits);
  for (const host of fleet.workers) host.launch();
  await until("both agents wait", () => fleet.workers.every((host, n) => waits(host) > (before[n] ?? 0)), WITHIN_MS);
  let stdout = "";
  const isShown = async (): Promise<boolean> => {
    const ran = await fleet.patina("status");
    expect(ran.status).toBe(EXIT.findings);
    return (stdout = ran.stdout).includes("that are waiting");
  };
  await until("status names the agents that wait", isShown, WITHIN_MS);
  return stdout;
}

async function untilRepaired(): Promise<void> {
  const passes = async (...args: string[]): Promise<boolean> => (await fleet.patina(...args)).status === 0;
  await until(
    "the newest checkpoint is whole",
    async () => passes("checkpoint", "verify", "--region", "iad"),
    WITHIN_MS,
  );
  await until("status passes", async () => passes("status"), WITHIN_MS);
  // For up to a minute after the new base, another member's delta may still build on the damaged one.
  await expect.poll(lost, { timeout: 2 * WITHIN_MS }).toEqual([]);
}

async function untilReady(): Promise<void> {
  const isReady = async (host: Host): Promise<boolean> => succeeds(host.client.request("/readyz"));
  for (const host of fleet.workers) await until(`${host.name} is ready`, async () => isReady(host), WITHIN_MS);
}

test("a failed drill fails `status` and shows in `info`, until the members have replaced the base", async () => {
  await checkpointAt(first);
  const id = await latest();
  flipBit(await chunkOf(id));
  expect((await fleet.patina("checkpoint", "verify", "--drill", "--region", "iad")).stderr).toContain(
    "checkpoint-damaged",
  );
  const isReported = async (): Promise<boolean> => {
    const { status, stdout } = await fleet.patina("status");
    return status === EXIT.findings && stdout.includes("a test restore has failed");
  };
  await until("status fails", isReported, WITHIN_MS);
  expect(await lost()).toEqual([id]);

  // A lost disk meanwhile costs nothing: that agent copies from the other one.
  await second.loseDisk();
  await second.start();
  await expectRows(fleet, "iad");
  expect(second.log()).toContain("a checkpoint is damaged and cannot be used");

  for (const host of fleet.workers) await host.restart(SCHEDULED);
  await untilRepaired();

  // No test restore is due, so only the regular check can notice this.
  const [base] = await readChain(openObjectStore(fleet.checkpoints), "iad", "latest");
  rmSync(await chunkOf(must(base, "a base").id));
  await fleet.skip({ seconds: 300 });
  await untilRepaired();
});

test("a flipped bit in the delta with a revocation keeps a lost region waiting, and the token stays revoked", async () => {
  const token = await fleet.token("iad", "read");
  await fleet.untilEqual("iad");
  await untilCheckpointed(first);
  const older = await listCheckpoints(openObjectStore(fleet.checkpoints), "iad");
  await first.client.request(`/v1/tokens/${token.split("_")[1]}`, { method: "DELETE" });
  await fleet.untilEqual("iad");
  await untilCheckpointed(first);
  await fleet.loseDisks("iad");
  const all = await listCheckpoints(openObjectStore(fleet.checkpoints), "iad");
  const newer = all.filter(({ id }) => older.every((it) => it.id !== id));
  const chunks = new Set(await Promise.all(newer.map(async ({ id }) => chunkOf(id))));
  chunks.forEach(flipBit);

  const status = await startAndWait();
  expect(status).toContain("patina region restore --region iad --from latest");
  // A fast computer gets here within a second or two of the last checkpoint.
  expect(status).toMatch(/^iad +0 of 2 +\? +last checkpoint (just now|\d+ (s|min) ago)$/m);
  expect([await accepts(first, token), first.failures]).toEqual([false, []]);

  // `patina join` follows a start like this, while systemd holds it back.
  const [told, started] = [[] as string[], untilReady()];
  const patience = { waitMs: 1000, tell: (text: string) => void told.push(text) };
  expect(await watchStart(started, first.nodeDir, patience)).toMatchObject({ code: "not-ready" });
  expect(told).toEqual([expect.stringMatching(/waits for its store: [^]*patina region restore/)]);

  chunks.forEach(flipBit);
  expect(await watchStart(started, first.nodeDir, { ...patience, waitMs: Infinity })).toBeUndefined();
  expect(existsSync(`${first.nodeDir}.waiting`)).toBe(false);
  await expectRows(fleet, "iad");
  expect([await accepts(first, token), await accepts(second, token), await generationAt(first)]).toEqual([
    false,
    false,
    1,
  ]);
});

test("an operator's restore accepts the loss of a deleted chunk, and the agents that wait go on", async () => {
  await untilCheckpointed(first);
  const kept = fleet.machines.running();
  const older = await listCheckpoints(openObjectStore(fleet.checkpoints), "iad");
  await fleet.machines.spread("late", 2, [first]);
  await fleet.untilEqual("iad");
  await untilCheckpointed(first);
  await fleet.loseDisks("iad");
  for (const { id } of await listCheckpoints(openObjectStore(fleet.checkpoints), "iad"))
    if (older.every((it) => it.id !== id)) rmSync(await chunkOf(id), { force: true });
  await startAndWait();

  const restored = await outputOf(fleet.patina("region", "restore", "--region", "iad", "--from", "latest"));
  expect(restored).toContain("are missing, including revocations");
  await untilReady();
  await expectRows(fleet, "iad", kept);
  expect(await generationAt(first)).toBe(2);
  await untilCheckpointed(first);
  await outputOf(fleet.patina("region", "rollback", "--region", "iad", "--to", "latest", "--dry-run"));
});
