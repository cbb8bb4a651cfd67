/**
 * Implements `patina checkpoint verify`, which tests a backup from this host, and works while the cluster is down. By
 * default, it restores the checkpoint to a temporary directory. `--quick` only checks that nothing is missing from the
 * object store.
 *
 * In a report, `chain` is the checkpoint and those that it builds on, `findings` are the problems, and `spared` are
 * the damaged objects that have an intact copy.
 */
import { withTemporaryRestore, verifyByRestore } from "@patina/backup";
import { AppError, EXIT } from "@patina/base";
import {
  type Finding,
  listCheckpoints,
  withManifestCache,
  type ObjectStore,
  partsOfId,
  verifyCheckpoint,
  type VerifyReport,
} from "@patina/checkpoint";
import type { Fleet } from "@patina/operator";
import { openFleetStore, prepareTempDirPrefix, removeOwnTempDirs } from "@patina/restore";
import { pc } from "../colours.js";
import { removeOnInterrupt } from "../operations/interruption.js";
import { type OutputFormat, print, renderTable } from "../output.js";
import { type ClusterFlags, clustersOf, expectedInStore, fetchCheckpointNotes } from "./checkpoint-clusters.js";
import { findCheckpoint } from "./checkpoint-find.js";
import { warnOfMissingKeyCopies } from "./checkpoint-key-checks.js";
import { loadFleet } from "./options.js";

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
