/**
 * Implements `patina checkpoint prune`, which applies a retention policy to the checkpoint store. Without `--yes`, it
 * only shows which checkpoints would be deleted, and why. Deletion takes two runs: the first marks the expired
 * checkpoints, and a run at least a day later deletes them.
 */
import { AppError, EXIT } from "@patina/base";
import { prune, type PruneReport, RETENTION_POLICIES, type RetentionName } from "@patina/checkpoint";
import type { Fleet } from "@patina/operator";
import { findRunningAgents, openFleetStore } from "@patina/restore";
import { newDbId } from "@patina/system";
import { type Command, Option } from "commander";
import { pc } from "../../colours.ts";
import { storeOwnershipEvidence } from "../../contexts/claimant.ts";
import {
  withDestructiveOptions,
  type DestructiveFlags,
  confirmUnlessDryRun,
  dryRunUnlessYes,
} from "../../operations/destructive.ts";
import { CommandAuditEvent } from "../../operations/operation.ts";
import { loadFleet } from "../../options/options.ts";
import { print, renderTable } from "../../output.ts";
import { type ClusterFlags, clustersOf, fetchCheckpointNotes, withClusterOptions } from "./clusters.ts";

interface PruneFlags extends ClusterFlags, Omit<DestructiveFlags, "output"> {
  readonly policy: RetentionName;
  readonly force?: boolean;
}

export function addCheckpointPrune(checkpoint: Command): void {
  withDestructiveOptions(withClusterOptions(checkpoint.command("prune")), { needsYes: true })
    .description("show which checkpoints the retention policy would delete, and why; add --yes to prune them")
    .addOption(
      new Option("--policy <name>", "the retention policy, which decides how long checkpoints are kept")
        .choices(Object.keys(RETENTION_POLICIES))
        .default("standard"),
    )
    .option("--force", "prune even if checkpoints are missing from the store, and ignore the limit per run")
    .action(run);
}

async function run(options: PruneFlags): Promise<void> {
  if (options.yes === true && options.dryRun === true)
    throw new AppError("bad-request", "--dry-run and --yes exclude each other", { hint: "Use only one of them." });
  const fleet = await loadFleet(options);
  const { policy, force = false } = options;
  const clusters = clustersOf(fleet, options);
  const plan = clusters.map(
    (it) =>
      `delete the checkpoints of ${it} that were marked a day ago, and mark those that the policy ${policy} no longer keeps`,
  );
  const isRealRun = await confirmUnlessDryRun(dryRunUnlessYes(options), plan);
  const reports: PruneReport[] = [];
  for (const cluster of clusters) reports.push(await pruneCluster(fleet, cluster, { policy, force, isRealRun }));
  print(options.output, reports, () => reports.map(textOf).join("\n"));
  if (reports.some(({ objections }) => objections.length > 0 && !force)) process.exitCode = EXIT.findings;
}

async function pruneCluster(
  fleet: Fleet,
  cluster: string,
  { policy, force, isRealRun }: { policy: RetentionName; force: boolean; isRealRun: boolean },
): Promise<PruneReport> {
  // A wrong store URL must not delete another fleet's backups. A real run therefore passes `change`, which makes
  // `openFleetStore` compare the store's recorded owner with this fleet's identity (`claimant`).
  const claimant = storeOwnershipEvidence(fleet, cluster);
  const change = isRealRun
    ? ({ work: "prune", claimant, running: await findRunningAgents(fleet, cluster) } as const)
    : undefined;
  const objects = await openFleetStore(fleet, cluster, { change });

  const notes = await fetchCheckpointNotes(fleet, cluster);
  const needsNotes = isRealRun && !force;
  if (needsNotes && notes === undefined) throw noMemberError(cluster);
  const notedIds = (notes ?? []).map(({ manifest }) => manifest);

  const runId = newDbId().slice(0, 8);
  const audit = new CommandAuditEvent(fleet, cluster, "prune", `by the policy ${policy}`);
  if (isRealRun) await audit.begin("Some checkpoints may already be deleted. Those that the policy keeps are intact.");
  return audit.runAndRecordOutcome(
    async () => prune({ objects, cluster, policy, noted: notedIds, by: runId, isDryRun: !isRealRun, force }),
    (report) => eventOutcomeOf(report, force),
  );
}

function eventOutcomeOf(
  { objections, marked, swept }: PruneReport,
  force: boolean,
): { outcome: "done" | "failed"; detail: string } {
  if (objections.length > 0 && !force) return { outcome: "failed", detail: objections.join("; ") };
  return { outcome: "done", detail: `${marked.manifests} checkpoints marked, ${swept.manifests} deleted` };
}

function noMemberError(cluster: string): AppError {
  return new AppError(
    "retention-refused",
    `no member of ${cluster} answers, so missing checkpoints cannot be detected`,
    {
      hint: "Start an agent, or add `--force` to prune without this check.",
    },
  );
}

function textOf({ cluster, keep, go, objections, isDryRun, marked, swept }: PruneReport): string {
  const rows = [
    ...go.map(({ id, why }) => [pc.yellow("goes"), id, why]),
    ...keep.map(({ id, why }) => ["stays", id, why]),
  ];
  const done = isDryRun
    ? `${cluster}: ${go.length} would go, ${keep.length} stay. Nothing was changed. Add --yes to prune.`
    : `${cluster}: ${marked.manifests} checkpoints and ${marked.objects} objects marked, to be deleted by a run a day from now; ` +
      `${swept.manifests} checkpoints and ${swept.objects} objects (${swept.bytes} bytes) deleted.`;
  const refused = objections.map((objection) => pc.red(`${objection}\n`)).join("");
  const locked = swept.locked === undefined ? "" : " Objects that the bucket has locked are left for a later run.";
  return `${renderTable(["", "checkpoint", "why"], rows)}${refused}${done}${locked}\n`;
}
