/** The main thread answers, so it must not wait for the disk. strace shows which thread of a real agent syncs which file. */
import { existsSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { needs } from "@patina/base/testing";
import { type Host, STRACE, syncsIn, until, withTracedSyncs } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const FAR_APPS = 100;
const WITHIN_MS = 120_000;

/** It changes whenever the log starts over. */
const saltOf = (host: Host, file: string): string =>
  readFileSync(join(host.nodeDir, `${file}-wal`)).toString("hex", 16, 24);

async function ownVersions(host: Host): Promise<number> {
  const { node, holdings } = await host.digest();
  return Object.entries(holdings).reduce((sum, [origin, head]) => sum + (origin.startsWith(node) ? head : 0), 0);
}

async function put(host: Host, apps: number, meta: string): Promise<void> {
  const rowOf = (n: number) => ({
    id: `${host.name}-${n}`,
    app: `${host.cluster}-${n}`,
    worker: host.name,
    state: "started",
    meta,
  });
  await host.client.request("/v1/tables/machines/rows", {
    method: "PUT",
    body: Array.from({ length: apps }, (_, n) => rowOf(n)),
  });
}

/** Rewrites rows at one host, until the log of this file has started over at another. */
async function writeUntilRestart(writer: Host, apps: number, rowBytes: number, at: Host, file: string): Promise<void> {
  const before = saltOf(at, file);
  let written = 0;
  const write = async (): Promise<boolean> => {
    // SQLite writes only the pages of a value that differ.
    await put(writer, apps, JSON.stringify(String(written++ % 10).repeat(rowBytes)));
    return saltOf(at, file) !== before;
  };
  await until(`the log of ${file} starts over`, write, WITHIN_MS);
}

test("the main thread syncs only its own writes", needs(STRACE), async () => {
  const fleet = await startQuietFleet({ global: 1, iad: 1, fra: 1 });
  onTestFinished(async () => fleet.stop());
  const [agent, far] = [fleet.host("iad-1"), fleet.host("fra-1")];
  const log = join(agent.dir, "syncs");
  agent.command = withTracedSyncs(agent.command, log);
  await agent.restart();
  // The first sync of each of the store's two connections also syncs the directory.
  await put(agent, 1, "{}");
  await agent.client.transact(["UPDATE machines SET state = 'stopped'"]);
  const versionsBefore = await ownVersions(agent);
  const syncsBefore = syncsIn(log).length;
  const syncs = () => syncsIn(log).slice(syncsBefore);
  const filesSynced = (isMain: boolean): string[] =>
    syncs().flatMap(({ thread, path }) => ((thread === agent.pid) === isMain ? basename(path) : []));

  const peer = await fleet.add("iad");
  await fleet.add("global");
  await writeUntilRestart(peer, 10, 50_000, agent, "state.db");
  await put(far, FAR_APPS, "{}");
  for (let n = 0; n < FAR_APPS; n++) await agent.client.request(`/v1/apps/fra-${n}/placement`, { accept: [404, 503] });
  await until("the followed apps are saved", () => existsSync(join(agent.nodeDir, "followed.db-wal")));
  await writeUntilRestart(far, FAR_APPS, 20_000, agent, "followed.db");
  expect(filesSynced(true)).not.toContain("followed.db");
  const inBackground = ["state.db", "state.db-wal", "followed.db", "peers.json.new", "routers.json.new"];
  await expect.poll(() => filesSynced(false), { timeout: WITHIN_MS }).toEqual(expect.arrayContaining(inBackground));

  const onMain = filesSynced(true);
  expect(onMain.filter((file) => file !== "state.db-wal")).toEqual([]);
  expect(onMain.length).toBeLessThanOrEqual((await ownVersions(agent)) - versionsBefore);
});
