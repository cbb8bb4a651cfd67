/**
 * Measures a region of nearly a gigabyte with a real agent: how a base affects concurrent writes, how large a delta of a
 * hundredth of the rows is, and how long each phase of a restore takes.
 */
import { statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { must, type NodeId, type Rng, type RowWrite } from "@patina/base";
import {
  listCheckpoints,
  type Manifest,
  type ObjectStore,
  openObjectStore,
  type Progress,
  readChain,
} from "@patina/checkpoint";
import { DataDir } from "@patina/data-dir";
import { rebuildDataDir } from "@patina/backup";
import { Database } from "@patina/sqlite";
import { ReplicatedDatabase } from "@patina/database";
import { newDbId, systemNow } from "@patina/system";
import { Fleet, type Host, until } from "@patina/testkit";
import { latenciesWhile } from "../load/steady-writes.ts";
import { cpuMsOf } from "../meters/process-tree.ts";
import { untilQuiet } from "../meters/quiet.ts";
import { type Figure, figure, figureAlone } from "../report.ts";
import { percentile, secondsOf } from "../rounds.ts";
import { configText } from "../subjects/machines.ts";
import type { SuiteOptions } from "./suite.ts";
import { usersRegion } from "../subjects/users-region.ts";

const FULL = { rows: 1_700_000, writesMs: 20_000 };
const QUICK = { rows: 50_000, writesMs: 4000 };
const ROWS_PER_COMMIT = 500;
const TAKEN_WITHIN_MS = 1_800_000;
const WRITES_PER_SECOND = 200;
const MIB = 2 ** 20;
const WHAT = {
  fetch: "fetch and unpack",
  check: "hash the image",
  prepare: "quick_check, scrub, digests, deltas",
  sync: "flush",
} as const;

export async function checkpointLargeSuite({ isQuick, rng }: SuiteOptions): Promise<Figure[]> {
  const { rows, writesMs } = isQuick ? QUICK : FULL;
  return Fleet.with(usersRegion(1), async (fleet) => {
    const host = fleet.host("iad-1");
    await prefill(host, rows, rng);
    const bytes = statSync(databaseOf(host)).size;
    const objects = openObjectStore(fleet.checkpoints, { wallMs: () => systemNow().wallMs });
    await host.start();
    await firstBase(objects);
    await untilQuiet(() => cpuMsOf(host.pid));
    const writes = { url: host.plainApi, perSecond: WRITES_PER_SECOND };
    const quiet = await latenciesWhile(writes, () => delay(writesMs));
    const rssBefore = host.rssBytes();
    let rssPeak = rssBefore;
    const watching = setInterval(() => (rssPeak = Math.max(rssPeak, host.rssBytes())), 50);
    let base: Manifest | undefined;
    let tookS = 0;
    const busy = await latenciesWhile(writes, async () => {
      const take = async (): Promise<Manifest> => {
        return host.client.request("/v1/checkpoints", { method: "POST", timeoutMs: 600_000 });
      };
      tookS = await secondsOf(async () => (base = await take()));
    });
    clearInterval(watching);
    const deltas = await deltasOf(host, objects, rows, rng);
    const baseStored = storedBytes(must(base, "a base"));
    const changed = deltas.reduce((sum, delta) => sum + storedBytes(delta), 0);
    await host.kill();
    return [
      figure({ name: `database of ${rows.toLocaleString("en-US")} rows`, unit: "MiB", values: [bytes / MIB] }),
      figure({ name: "taking a base under 200 writes/s", unit: "s", values: [tookS] }),
      figure({ name: "write p99 before", unit: "ms", values: [percentile(quiet, 0.99)] }),
      figureAlone(
        { name: "write p99 meanwhile", unit: "ms", values: [percentile(busy, 0.99)] },
        { of: "value", atMost: 20 },
      ),
      figureAlone(
        { name: "memory grown meanwhile", unit: "MiB", values: [(rssPeak - rssBefore) / MIB] },
        { of: "value", atMost: 256 },
      ),
      figure({ name: "base, as stored", unit: "MiB", values: [baseStored / MIB] }),
      figureAlone(
        { name: "delta of 1 % of the rows, of a base", unit: "%", values: [(100 * changed) / baseStored] },
        { of: "value", atMost: 0.1 },
      ),
      ...(await restoreFigures(objects, fleet.dir)),
    ];
  });
}

/** Writes the rows into the agent's database while the agent is stopped. */
async function prefill(host: Host, rows: number, rng: Rng): Promise<void> {
  await host.stop();
  const node: NodeId = must(DataDir.nodeIdIn(host.nodeDir), "a node");
  const db = new Database(databaseOf(host), { readonly: true });
  const schemaSql = db.prepare("SELECT value FROM _patina_meta WHERE key = 'schema'").pluck().get() as string;
  db.close();
  const database = new ReplicatedDatabase({
    path: databaseOf(host),
    cluster: { name: "iad", generation: 1 },
    node,
    worker: host.name,
    newDbId,
    schemaSql,
  });
  for (let at = 0; at < rows; at += ROWS_PER_COMMIT) {
    const batch = Array.from({ length: Math.min(ROWS_PER_COMMIT, rows - at) }, (_, i) => machine(at + i, rng));
    const [outcome] = database.commit([{ kind: "rows", rows: batch }], systemNow().wallMs);
    if (outcome?.ok !== true) throw outcome?.error ?? new Error("no outcome");
  }
  database.close();
}

function machine(n: number, rng: Rng): RowWrite {
  const row = { id: `machine-${n}`, app: `app-${n % 80_000}`, worker: "iad-1", state: "started" };
  return { table: "machines", values: { ...row, address: configText(rng), updated_ms: BigInt(rng.u32()) } };
}

/** The agent takes the first base on its own. */
async function firstBase(objects: ObjectStore): Promise<void> {
  await until(
    "the first base is taken",
    async () => (await listCheckpoints(objects, "iad")).length > 0,
    TAKEN_WITHIN_MS,
  );
}

/** Changes a hundredth of the rows, and returns the deltas that the agent takes of them. The schedule decides how many these are. */
async function deltasOf(host: Host, objects: ObjectStore, rows: number, rng: Rng): Promise<Manifest[]> {
  const earlier = new Set((await currentChain(host, objects)).map(({ id }) => id));
  const changed = Math.floor(rows / 100);
  for (let at = 0; at < changed; at += ROWS_PER_COMMIT) {
    const updates = Array.from({ length: Math.min(ROWS_PER_COMMIT, changed - at) }, () => {
      return [
        "UPDATE machines SET state = 'stopped', memory_mb = ? WHERE id = ?",
        [rng.below(999), `machine-${rng.below(rows)}`],
      ];
    });
    await host.client.transact(updates);
  }
  return (await currentChain(host, objects)).filter(({ id }) => !earlier.has(id));
}

/** The newest chain, once it has all of the agent's rows. */
async function currentChain(host: Host, objects: ObjectStore): Promise<readonly Manifest[]> {
  let chain: readonly Manifest[] = [];
  const hasAll = async (): Promise<boolean> => {
    chain = await readChain(objects, "iad", "latest");
    return chain.at(-1)?.digest === (await host.digest()).digest;
  };
  await until("a checkpoint has all changes", hasAll, TAKEN_WITHIN_MS);
  return chain;
}

/** Restores the checkpoint to a new data directory, and measures each phase. */
async function restoreFigures(objects: ObjectStore, dir: string): Promise<Figure[]> {
  const chain = await readChain(objects, "iad", "latest");
  const bytes = chain.reduce((sum, { content }) => sum + content.bytes, 0);
  const phases = new Map<Progress["phase"], number>();
  let [lastMs, now]: [number, Progress["phase"]] = [systemNow().monotonicMs, "fetch"];
  const began = lastMs;
  await rebuildDataDir({
    objects,
    branches: [chain],
    nodeDir: join(dir, "restored"),
    say: () => undefined,
    onProgress: ({ phase }) => {
      const nowMs = systemNow().monotonicMs;
      phases.set(now, (phases.get(now) ?? 0) + nowMs - lastMs);
      [lastMs, now] = [nowMs, phase];
    },
  });
  const fetchS = (phases.get("fetch") ?? 0) / 1000;
  const fetch = { name: "restore: fetch, unpack, check, write", unit: "MB/s", values: [bytes / 1e6 / fetchS] };
  const whole = (systemNow().monotonicMs - began) / 1000;
  return [
    figure(fetch),
    ...(["fetch", "check", "prepare", "sync"] as const).map((phase) =>
      figure({ name: `restore: ${WHAT[phase]}`, unit: "s", values: [(phases.get(phase) ?? 0) / 1000] }),
    ),
    figure({ name: "restore, every check and the deltas", unit: "s", values: [whole] }),
  ];
}

function storedBytes({ content }: Manifest): number {
  return content.chunks.reduce((sum, { stored }) => sum + stored, 0);
}

function databaseOf(host: Host): string {
  return join(host.nodeDir, "state.db");
}
