/**
 * Implements two commands that show whether backups are usable. `patina checkpoint verify --drill` has an agent run a
 * drill, which is a test restore that is compared with live rows. Its recorded result is called a proof. `patina
 * checkpoint info` shows the age and size of each cluster's newest checkpoint, and how long a test restore took.
 */
import { listCheckpoints, type Manifest, type Proof, readProofs, verifyCheckpoint } from "@patina/checkpoint";
import { API } from "@patina/contract";
import { backlogText } from "@patina/health";
import type { Fleet } from "@patina/operator";
import { openFleetStore } from "@patina/restore";
import { systemNow } from "@patina/system";
import type { Command } from "commander";
import { pc } from "../colours.js";
import { print, renderTable, seconds } from "../output.js";
import {
  findClusterAgent,
  type ClusterFlags,
  clustersOf,
  expectedInStore,
  backupStatusOf,
  withClusterOptions,
} from "./checkpoint-clusters.js";
import { fleetOf } from "./options.js";
import { checkpointArgument } from "./typed-times.js";

/** This is long enough to restore any amount of data that fits on a worker. */
const DRILL_TIMEOUT_MS = 3_600_000;

/** One cluster in the JSON output of `info`. Fields may be added, but existing ones must keep their meaning. */
interface Info {
  readonly cluster: string;
  readonly checkpoints: number;
  /**
   * How long changes have been waiting for a checkpoint. Losing the cluster now would lose the writes of this period.
   * Null if no member reports it.
   */
  readonly waitingSeconds: number | null;
  readonly newest: string | null;
  readonly ageSeconds: number | null;
  readonly verified: string | null;
  readonly verifiedAgeSeconds: number | null;
  /** How long the latest test restore of the verified checkpoint took to fetch, apply and check it. */
  readonly restoreSeconds: number | null;
  /**
   * The uncompressed size of the newest checkpoint and those it builds on. `storedBytes` is their size in the store.
   */
  readonly bytes: number;
  readonly storedBytes: number;
  /**
   * The checkpoints that the members have recorded but the store does not list, plus the newest checkpoint if it cannot
   * be restored. Null if no member is reachable and the store itself shows no damage.
   */
  readonly lost: readonly string[] | null;
}

export function addCheckpointDrill(checkpoint: Command): void {
  withClusterOptions(
    checkpoint
      .command("drill", { hidden: true })
      .description("have an agent restore a checkpoint to a temporary directory, and compare it with live rows")
      .argument("[id]", "a checkpoint id, a time, or `latest`", checkpointArgument, "latest"),
  ).action(drill);
}

export async function drill(id: string, options: ClusterFlags): Promise<void> {
  const fleet = await fleetOf(options);
  const proofs: Proof[] = [];
  for (const cluster of clustersOf(fleet, options)) {
    const client = await findClusterAgent(fleet, cluster);
    proofs.push(await client.call(API.drillCheckpoint, { path: { id }, timeoutMs: DRILL_TIMEOUT_MS }));
  }
  print(options.output, proofs, () =>
    renderTable(
      ["cluster", "checkpoint", "restored in", "bytes", "rows", "compared with live rows"],
      proofs.map((it) => [it.cluster, it.checkpoint, pc.green(seconds(it.tookMs)), it.bytes, it.rows, it.sampled]),
    ),
  );
}

export async function info(options: ClusterFlags): Promise<void> {
  const fleet = await fleetOf(options);
  const infos: Info[] = [];
  for (const cluster of clustersOf(fleet, options)) infos.push(await infoOf(fleet, cluster));
  print(options.output, infos, () =>
    renderTable(
      [
        "cluster",
        "backup",
        "checkpoints",
        "newest",
        "age",
        "verified base",
        "age",
        "restores in",
        "bytes",
        "stored",
        "damaged",
      ],
      infos.map((it) => [
        it.cluster,
        it.waitingSeconds === null ? "unknown" : backlogText(it.waitingSeconds * 1000),
        it.checkpoints,
        it.newest,
        age(it.ageSeconds),
        it.verified,
        age(it.verifiedAgeSeconds),
        age(it.restoreSeconds),
        it.bytes,
        it.storedBytes,
        lostText(it.lost),
      ]),
    ),
  );
}

function lostText(lost: Info["lost"]): string {
  if (lost === null) return "no member answers";
  return lost.length === 0 ? "none" : pc.red(lost.join(", "));
}

async function infoOf(fleet: Fleet, cluster: string): Promise<Info> {
  const objects = await openFleetStore(fleet, cluster);
  const { notes: noted, waitingMs } = (await backupStatusOf(fleet, cluster)) ?? {};
  // Reading a directory store's clock takes a write. The local clock is the fallback, because this command is needed
  // most when the store rejects writes.
  const nowMs = await objects.now().catch(() => systemNow().wallMs);
  const listed = await listCheckpoints(objects, cluster);
  const newest = listed.at(-1);
  const proofs = await readProofs(objects, cluster);
  const verified = listed.filter(({ id }) => proofs.has(id)).at(-1);
  // `chain` is the newest checkpoint and those it builds on. Their objects are checked without reading the data.
  const { chain = [], findings = [] } =
    newest === undefined ? {} : await verifyCheckpoint(objects, cluster, newest.id, { data: false });
  const tookMs = verified === undefined ? undefined : proofs.get(verified.id)?.tookMs;
  const present = new Set(listed.map(({ id }) => id));
  const lost = expectedInStore(noted ?? []).filter((id) => !present.has(id));
  if (newest !== undefined && findings.length > 0) lost.push(newest.id);
  const sum = (bytesOf: (it: Manifest["content"]) => number): number =>
    chain.reduce((total, { content }) => total + bytesOf(content), 0);
  return {
    cluster,
    checkpoints: listed.length,
    waitingSeconds: waitingMs === undefined ? null : waitingMs / 1000,
    newest: newest?.id ?? null,
    ageSeconds: newest === undefined ? null : (nowMs - newest.takenAtMs) / 1000,
    verified: verified?.id ?? null,
    verifiedAgeSeconds: verified === undefined ? null : (nowMs - verified.takenAtMs) / 1000,
    restoreSeconds: tookMs === undefined ? null : tookMs / 1000,
    bytes: sum(({ bytes }) => bytes),
    storedBytes: sum(({ chunks }) => chunks.reduce((total, { stored }) => total + stored, 0)),
    lost: noted === undefined && lost.length === 0 ? null : lost,
  };
}

function age(ageSeconds: number | null): string | null {
  return ageSeconds === null ? null : seconds(ageSeconds * 1000);
}
