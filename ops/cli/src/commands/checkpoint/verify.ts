/**
 * Implements `patina checkpoint verify`, which tests a backup from this host, and works while the cluster is down. By
 * default, it restores the checkpoint to a temporary directory. `--quick` only checks that nothing is missing from the
 * object store. `--drill` has an agent run the test instead.
 */
import { withTemporaryRestore, verifyByRestore } from "@patina/backup";
import { AppError, EXIT } from "@patina/base";
import {
  type Finding,
  KEY_COPIES,
  keyCopiesIn,
  listCheckpoints,
  type ObjectStore,
  openKeyRecords,
  partsOfId,
  type Proof,
  readKeyRing,
  verifyCheckpoint,
  type VerifyReport,
  withManifestCache,
} from "@patina/checkpoint";
import { API } from "@patina/contract";
import type { Fleet } from "@patina/operator";
import { locateFleetStore, openFleetStore, prepareTempDirPrefix, removeOwnTempDirs } from "@patina/restore";
import { pc } from "../../colours.ts";
import { removeOnInterrupt } from "../../operations/interruption.ts";
import { loadFleet } from "../../options/options.ts";
import { note, type OutputFormat, print, renderTable, seconds } from "../../output.ts";
import {
  type ClusterFlags,
  clustersOf,
  expectedInStore,
  fetchCheckpointNotes,
  findCheckpoint,
  findClusterAgent,
} from "./clusters.ts";

interface ClusterReport extends VerifyReport {
  readonly cluster: string;
}

export async function verify(id: string, options: ClusterFlags & { quick?: boolean }): Promise<void> {
  const fleet = await loadFleet(options);
  // An id belongs to one cluster; `latest` or a time selects a checkpoint in each cluster.
  const isCheckpointId = partsOfId(id) !== undefined;
  const clusters = isCheckpointId ? [(await findCheckpoint(fleet, id, options)).cluster] : clustersOf(fleet, options);
  const isQuick = options.quick === true;
  const reports: ClusterReport[] = [];
  for (const cluster of clusters) {
    const objects = withManifestCache(await openFleetStore(fleet, cluster), cluster);
    // If the store has lost checkpoints, report those instead of verifying what is left.
    const lost = isQuick ? await lostCheckpoints(fleet, cluster, objects) : [];
    if (lost.length > 0) {
      reports.push({ cluster, objects: 0, findings: lost, spared: [] });
      continue;
    }
    const verifying = isQuick
      ? verifyCheckpoint(objects, cluster, id, { data: false })
      : testRestore(objects, cluster, id);
    const report = clusters.length > 1 ? await reportIfMissing(id, verifying) : await verifying;
    reports.push({ cluster, ...report });
  }
  await warnOfMissingKeyCopies(fleet, clusters);
  printFindings(options.output, id, reports);
}

/**
 * Finds the checkpoints that the members have recorded but the store does not list. Reading only the store would not
 * reveal such a loss.
 */
async function lostCheckpoints(fleet: Fleet, cluster: string, objects: ObjectStore): Promise<Finding[]> {
  const notes = (await fetchCheckpointNotes(fleet, cluster)) ?? [];
  const listed = new Set((await listCheckpoints(objects, cluster)).map(({ id }) => id));
  return expectedInStore(notes)
    .filter((id) => !listed.has(id))
    .map((object) => ({ object, problem: "missing", expected: "what the members know of", got: "nothing" }));
}

async function testRestore(objects: ObjectStore, cluster: string, id: string): Promise<VerifyReport> {
  removeOnInterrupt(removeOwnTempDirs);
  return verifyByRestore(objects, cluster, id, async (chain) =>
    withTemporaryRestore({ objects, chain, prefix: prepareTempDirPrefix(), isTest: true }, () => undefined),
  );
}

/** Reports a cluster without such a checkpoint as a finding, so that the other clusters are still verified. */
async function reportIfMissing(id: string, verifying: Promise<VerifyReport>): Promise<VerifyReport> {
  try {
    return await verifying;
  } catch (thrown) {
    if (!(thrown instanceof AppError) || thrown.code !== "checkpoint-unknown") throw thrown;
    const finding: Finding = { object: id, problem: "missing", expected: "a checkpoint", got: "none" };
    return { objects: 0, findings: [finding], spared: [] };
  }
}

/** Prints JSON for one cluster as an object, and for several as a list. */
function printFindings(output: OutputFormat, id: string, reports: readonly ClusterReport[]): void {
  print(output, reports.length === 1 ? reports[0] : reports, () =>
    reports.map((report) => reportText(id, report)).join(""),
  );
  if (reports.some(({ findings }) => findings.length > 0)) process.exitCode = EXIT.findings;
}

function reportText(id: string, { cluster, chain, objects, findings, spared }: ClusterReport): string {
  if (findings.length === 0) {
    const copies = spared.length === 0 ? "" : `, of which ${spared.length} are damaged but have an intact copy`;
    return `${cluster} ${chain?.at(-1)?.id ?? id}: ${pc.green("whole")}, ${objects} objects${copies}\n`;
  }
  return renderTable(
    ["cluster", "problem", "object", "expected", "got"],
    findings.map((it) => [cluster, pc.red(it.problem), it.object, it.expected, it.got]),
  );
}

/**
 * Tells the operator if a store has fewer intact key records than it should. This does not fail a verification, because
 * every checkpoint is still readable, and stores written by earlier releases have only one record.
 */
async function warnOfMissingKeyCopies(fleet: Fleet, clusters: readonly string[]): Promise<void> {
  const located = await Promise.all(clusters.map(async (it) => locateFleetStore(fleet, it)));
  for (const [url, { keyFile, credentials }] of new Map(located.map((it) => [it.store, it]))) {
    if (keyFile === undefined) continue;
    const { intactAtMs, damaged, newest } = await keyCopiesIn(
      openKeyRecords(url, credentials),
      await readKeyRing(keyFile),
    );
    // `newest` is the highest record number, or 0 if there are none yet. `intactAtMs` has one entry per intact record.
    if (newest === 0 || intactAtMs.length === KEY_COPIES) continue;
    const which = damaged.length === 0 ? "" : ` (damaged: ${damaged.join(", ")})`;
    note(
      `${url} has ${intactAtMs.length} of ${KEY_COPIES} intact records of its key${which}. A running agent adds the rest.`,
    );
  }
}

/** This is long enough to restore any amount of data that fits on a worker. */
const DRILL_TIMEOUT_MS = 3_600_000;

export async function drill(id: string, options: ClusterFlags): Promise<void> {
  const fleet = await loadFleet(options);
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
