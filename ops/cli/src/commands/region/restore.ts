/**
 * Implements the three `patina region` commands that start a new generation of a cluster.
 *
 * - `restore` brings back a cluster that has lost its data.
 * - `rollback` resets a running cluster to an earlier checkpoint.
 * - `readmit` lets a region publish its apps again after it lost everything and started over.
 */
import { openSource } from "@patina/backup";
import { AppError, printable } from "@patina/base";
import { MOVE_NOTES_FOR_MS } from "@patina/moves";
import { agentsOf, callerName, type Fleet, GLOBAL_CLUSTER } from "@patina/operator";
import {
  readmitRegion,
  removeOwnTempDirs,
  restoreCluster,
  type RestoreCluster,
  type RestoredCluster,
  withSwitchedAgents,
} from "@patina/restore";
import { systemNow } from "@patina/system";
import { pc } from "../../colours.ts";
import { storeOwnershipEvidence } from "../../contexts/claimant.ts";
import { locateNamedStore } from "../../contexts/named-store.ts";
import { confirmOrReportDryRun, confirmUnlessDryRun, type DestructiveFlags } from "../../operations/destructive.ts";
import { removeOnInterrupt, setInterruptMessage } from "../../operations/interruption.ts";
import { userAtHost } from "../../operations/operation.ts";
import { type CommonOptions, loadFleet } from "../../options/options.ts";
import { note, print, seconds } from "../../output.ts";
import { warnOfStaleIndexApps } from "../../steps/ghosts.ts";
import { movesText } from "../../steps/moves-text.ts";
import { restoreProgress } from "./restore-progress.ts";
import { dryRunText, planLines, restoredText, rolledBackText } from "./restore-text.ts";

export interface RestoreFlags extends RunFlags {
  readonly from: string;
  readonly replace?: boolean;
  /** The URL of another fleet's checkpoint store, from which to copy the data. */
  readonly source?: string;
  readonly sourceKeyFile?: string;
}

export interface RollbackFlags extends RunFlags {
  /** The checkpoint to roll back to. It is absent when the global index is rebuilt from the regions. */
  readonly to?: string;
}

/** The value of `--from` that rebuilds the global index from the regions. */
export const REGIONS = "regions";

export async function restore(cluster: string, options: RestoreFlags): Promise<void> {
  const { from, replace, dryRun, output } = options;
  // A rollback without `to` rebuilds the index from the regions.
  if (from === REGIONS && cluster === GLOBAL_CLUSTER) return rollback(cluster, options);
  const source =
    options.source === undefined
      ? undefined
      : await openSource(
          await locateNamedStore(options.source, cluster, { ...options, keyFile: options.sourceKeyFile }),
          note,
        );
  const mode = replace === true ? "replace" : "restore";
  const { result, took } = await runRestore({ cluster, action: "restore" }, options, async (common) =>
    restoreCluster({ ...common, from, source, mode, reason: "restore" }),
  );
  print(output, result, () => {
    if (dryRun === true) return dryRunText(result, mode);
    return restoredText(result, took) + (result.moves ? movesText(result.moves) : "");
  });
  failIfNotBack(result);
  if (dryRun === true || result.started) return;
  note(
    "No agent answers. Each one restores itself when it starts (`npm start`, or your service manager), or within a minute if it is running but unreachable from this host.",
  );
  if (cluster !== GLOBAL_CLUSTER)
    note(
      "Once the agents are running, run `patina move --settle` to complete machine moves made after the checkpoint.",
    );
}

export async function rollback(cluster: string, options: RollbackFlags): Promise<void> {
  const action = options.to === undefined ? "rebuild" : "rollback";
  const { to: from, reason = action } = options;
  const ran = await runRestore({ cluster, action }, options, async (common) =>
    restoreCluster({ ...common, from, mode: "rollback", reason }),
  );
  printRolledBack(options, ran);
}

/**
 * The global index rejects a region that has started over with a lower generation than it had before. This switches the
 * region to a fresh checkpoint as a new generation. The plan comes first, so that a dry run takes no checkpoint.
 */
export async function readmit(region: string, options: RunFlags): Promise<void> {
  agentsOf(await loadFleet(options), region); // Throws if the region is unknown.
  const plan = [
    `take a checkpoint of ${region}, and switch all its agents to it as a new generation`,
    "set aside any writes made between the checkpoint and the switch",
  ];
  if (!(await confirmOrReportDryRun(options, plan))) return;
  const readmitting = { cluster: region, action: "readmit", isConfirmed: true };
  printRolledBack(options, await runRestore(readmitting, options, readmitRegion));
}

/** Prints the result of a rollback. In its JSON, `rows` counts the changed rows rather than all restored rows. */
function printRolledBack({ output, dryRun }: RunFlags, { result, took }: RestoreOutcome): void {
  print(output, { ...result, rows: result.changed }, () => {
    if (dryRun === true) return dryRunText(result, "rollback");
    return rolledBackText(result, took) + (result.moves ? movesText(result.moves) : "");
  });
  failIfNotBack(result);
}

/** Throws `agent-unreachable`. Call it after printing the result, because the restore itself has taken effect. */
function failIfNotBack({ cluster, generation, agents }: RestoredCluster): void {
  const notBack = agents.filter(({ state }) => state === "not back");
  if (notBack.length === 0) return;
  const causes = notBack.map(({ agent, reason = "" }) => `\n  ${printable(`${agent} ${reason}`)}`);
  throw new AppError(
    "agent-unreachable",
    `generation ${generation} of ${cluster} is committed, but these agents are not back:${causes.join("")}`,
    {
      hint: "Do not restore again. Fix the cause, and start any agent that has stopped: it then restores itself. `patina status` shows when it is back.",
      details: { agents: notBack.map(({ agent }) => agent) },
    },
  );
}

interface RunFlags extends CommonOptions, Omit<DestructiveFlags, "output"> {
  readonly keepLeased?: boolean;
  readonly store?: string;
  readonly atOnce?: boolean;
  readonly force?: boolean;
}

interface RestoreOutcome {
  readonly result: RestoredCluster;
  readonly took: string;
}

/**
 * Runs a restore procedure with progress output and confirmation. `isConfirmed` means that the caller has already
 * shown its own plan.
 */
async function runRestore(
  { cluster, action, isConfirmed = false }: { cluster: string; action: string; isConfirmed?: boolean },
  options: RunFlags,
  procedure: (common: Omit<RestoreCluster, "from" | "mode" | "reason">) => Promise<RestoredCluster>,
): Promise<RestoreOutcome> {
  const { store, dryRun, output, reason } = options;
  const began = systemNow().monotonicMs;
  removeOnInterrupt(removeOwnTempDirs);
  const found = await loadFleet(options);
  // With `--store`, use only that store, and none of the fallback stores (`successors`).
  const fleet =
    store === undefined ? found : { ...found, checkpoints_by_cluster: { [cluster]: store }, successors: {} };
  const progress = await restoreProgress(output, dryRun === true);
  const isCopyOfOtherFleet = "source" in options;
  const result = await procedure({
    fleet,
    cluster,
    keepsLeased: options.keepLeased,
    isDryRun: dryRun === true,
    isAtOnce: options.atOnce,
    isForced: options.force,
    asked: { action, by: callerName(fleet, cluster, process.env), user: userAtHost(), reason },
    confirm: async (plan) => {
      progress.end();
      if (!isConfirmed) await confirmUnlessDryRun(options, planLines(plan, fleet, isCopyOfOtherFleet));
      setInterruptMessage(`${cluster} stays as it is.`);
    },
    onStage: (stage, generation) => setInterruptMessage(interruptedText(cluster, stage, generation)),
    claimant: storeOwnershipEvidence(fleet, cluster),
    onProgress: (where, at) => progress.show(where, at),
    say: (message) => {
      progress.end();
      note(pc.dim(message));
    },
  }).finally(() => progress.end());
  // A dry run never calls `confirm`, so its plan is printed here. Nothing is confirmed.
  if (dryRun === true) await confirmUnlessDryRun(options, planLines(result, fleet, isCopyOfOtherFleet));
  await reportDisagreements(fleet, cluster, result, options);
  return { result, took: seconds(systemNow().monotonicMs - began) };
}

/** Reports what other clusters now disagree about. */
async function reportDisagreements(
  fleet: Fleet,
  cluster: string,
  result: RestoredCluster,
  options: RunFlags,
): Promise<void> {
  if (result.routersBehind.length > 0) {
    note(
      `These routers have not caught up yet: ${result.routersBehind.join(", ")}. \`patina verify --all\` shows what they lack.`,
    );
  }
  if (cluster === GLOBAL_CLUSTER) return;
  const isOlderThanMoveNotes = result.lostSeconds * 1000 > MOVE_NOTES_FOR_MS && Object.keys(fleet.regions).length > 1;
  if (isOlderThanMoveNotes)
    note(
      "Regions remember moves for a week. The checkpoint is older, so a machine that moved after it may have no row, or two.",
    );
  // The global index may still list apps that the restored region no longer has.
  if (result.started) await warnOfStaleIndexApps(withSwitchedAgents(fleet, cluster, result.agents), cluster, options);
}

/** The stage is `opening` while the new generation is being committed, and `open` once that has succeeded. */
function interruptedText(cluster: string, stage: "opening" | "open", generation: number): string {
  const then = `The agents of ${cluster} switch to it within a minute, and put later writes aside.`;
  return stage === "opening"
    ? `Generation ${generation} may have started. Check with \`patina status\`. If it has: ${then}`
    : `Generation ${generation} has started, which cannot be reverted. ${then} Run the command again to wait for them.`;
}
