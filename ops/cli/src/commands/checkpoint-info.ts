/**
 * Implements `patina checkpoint info`, which summarises each cluster's backups in one row. It combines three sources:
 *
 * - The object store's list of checkpoints gives the age and size of the newest one.
 * - Proofs are the stored results of test restores. A checkpoint with a proof is called verified.
 * - Notes are the cluster members' own records of checkpoints. A noted checkpoint that the store lacks has been lost.
 */
import { listCheckpoints, type Manifest, readProofs, verifyCheckpoint } from "@patina/checkpoint";
import { backlogText } from "@patina/health";
import type { Fleet } from "@patina/operator";
import { openFleetStore } from "@patina/restore";
import { systemNow } from "@patina/system";
import { pc } from "../colours.js";
import { print, renderTable, seconds } from "../output.js";
import { type ClusterFlags, clustersOf, expectedInStore, backupStatusOf } from "./checkpoint-clusters.js";
import { loadFleet } from "./options.js";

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

export async function info(options: ClusterFlags): Promise<void> {
  const fleet = await loadFleet(options);
  const infos: Info[] = [];
  for (const cluster of clustersOf(fleet, options)) infos.push(await summariseBackups(fleet, cluster));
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

async function summariseBackups(fleet: Fleet, cluster: string): Promise<Info> {
  const objects = await openFleetStore(fleet, cluster);
  // Both are undefined if no member is reachable.
  const { notes, waitingMs } = (await backupStatusOf(fleet, cluster)) ?? {};
  // Reading a directory store's clock takes a write. The local clock is the fallback, because this command is needed
  // most when the store rejects writes.
  const nowMs = await objects.now().catch(() => systemNow().wallMs);
  const listed = await listCheckpoints(objects, cluster);
  const newest = listed.at(-1);
  const proofs = await readProofs(objects, cluster);
  const verified = listed.filter(({ id }) => proofs.has(id)).at(-1);
  const tookMs = verified && proofs.get(verified.id)?.tookMs;

  const listedIds = new Set(listed.map(({ id }) => id));
  const lost = expectedInStore(notes ?? []).filter((id) => !listedIds.has(id));
  // The chain is the newest checkpoint and those it builds on. Their objects are checked without reading the data.
  let chain: readonly Manifest[] = [];
  if (newest !== undefined) {
    const report = await verifyCheckpoint(objects, cluster, newest.id, { data: false });
    chain = report.chain ?? [];
    if (report.findings.length > 0) lost.push(newest.id);
  }
  const chunks = chain.flatMap(({ content }) => content.chunks);

  return {
    cluster,
    checkpoints: listed.length,
    waitingSeconds: waitingMs === undefined ? null : waitingMs / 1000,
    newest: newest?.id ?? null,
    ageSeconds: newest === undefined ? null : (nowMs - newest.takenAtMs) / 1000,
    verified: verified?.id ?? null,
    verifiedAgeSeconds: verified === undefined ? null : (nowMs - verified.takenAtMs) / 1000,
    restoreSeconds: tookMs === undefined ? null : tookMs / 1000,
    bytes: chain.reduce((total, { content }) => total + content.bytes, 0),
    storedBytes: chunks.reduce((total, { stored }) => total + stored, 0),
    lost: notes === undefined && lost.length === 0 ? null : lost,
  };
}

function age(ageSeconds: number | null): string | null {
  return ageSeconds === null ? null : seconds(ageSeconds * 1000);
}

function lostText(lost: Info["lost"]): string {
  if (lost === null) return "no member answers";
  return lost.length === 0 ? "none" : pc.red(lost.join(", "));
}
