/**
 * Connects a restore procedure of @patina/restore to the operator's terminal, for `patina region restore`, `rollback`
 * and `readmit`. The procedure calls back to have its plan confirmed, to report progress, and when it opens the new
 * generation, which is the point of no return. Afterwards, this file deals with the effects on other clusters.
 */
import { MOVE_NOTES_FOR_MS } from "@patina/moves";
import { callerName, type Fleet, GLOBAL_CLUSTER, type MovesFound, settleMoves } from "@patina/operator";
import { removeOwnTempDirs, type RestoreCluster, type RestoredCluster } from "@patina/restore";
import { systemNow } from "@patina/system";
import { pc } from "../colours.js";
import { storeOwnershipEvidence } from "../contexts/claimant.js";
import { confirmUnlessDryRun, type DestructiveFlags } from "../operations/destructive.js";
import { removeOnInterrupt, setInterruptMessage } from "../operations/interruption.js";
import { userAtHost } from "../operations/operation.js";
import { note, seconds } from "../output.js";
import { restoreProgress } from "../restore-progress.js";
import { warnOfStaleIndexApps } from "./ghosts.js";
import { type CommonOptions, loadFleet } from "./options.js";
import { planLines } from "./restore-plan-text.js";

export interface RunFlags extends CommonOptions, Omit<DestructiveFlags, "output"> {
  readonly keepLeased?: boolean;
  readonly store?: string;
  readonly atOnce?: boolean;
}

export interface RestoreOutcome {
  readonly result: RestoredCluster;
  readonly took: string;
  /** The result of settling machine moves. It is set only for a region whose agents are running. */
  readonly moves: MovesFound | undefined;
}

/**
 * Runs a restore procedure with progress output and confirmation, and then settles the machine moves that it affected.
 * `isConfirmed` means that the caller has already shown its own plan.
 */
export async function runRestore(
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
  const progress = restoreProgress(output, dryRun === true);
  const isCopyOfOtherFleet = "source" in options;
  const result = await procedure({
    fleet,
    cluster,
    keepsLeased: options.keepLeased === true,
    isDryRun: dryRun === true,
    isAtOnce: options.atOnce,
    // Who requested the restore and why, for the audit log.
    asked: { action, by: callerName(fleet, cluster, process.env), user: userAtHost(), reason },
    confirm: async (plan) => {
      progress.end();
      if (!isConfirmed) await confirmUnlessDryRun(options, planLines(plan, fleet, isCopyOfOtherFleet));
      // Set the message that Ctrl-C prints. `onStage` replaces it once the restore starts to take effect.
      setInterruptMessage(`${cluster} stays as it is.`);
    },
    onStage: (stage, generation) => setInterruptMessage(interruptedText(cluster, stage, generation)),
    claimant: storeOwnershipEvidence(fleet, cluster), // Evidence that the store's checkpoints belong to this fleet.
    onProgress: (where, at) => progress.show(where, at),
    say: (message) => {
      progress.end();
      note(pc.dim(message));
    },
  }).finally(() => progress.end());
  // A dry run never calls `confirm`, so its plan is printed here. Nothing is confirmed.
  if (dryRun === true) await confirmUnlessDryRun(options, planLines(result, fleet, isCopyOfOtherFleet));
  const moves = await reconcileWithFleet(fleet, cluster, result, options);
  return { result, moves, took: seconds(systemNow().monotonicMs - began) };
}

/** Repairs or reports what other clusters now disagree about. Returns the machine moves, if it could settle them. */
async function reconcileWithFleet(
  fleet: Fleet,
  cluster: string,
  result: RestoredCluster,
  options: RunFlags,
): Promise<MovesFound | undefined> {
  if (result.routersBehind.length > 0) {
    note(
      `These routers have not caught up yet: ${result.routersBehind.join(", ")}. \`patina verify --all\` shows what they lack.`,
    );
  }
  if (cluster === GLOBAL_CLUSTER) return undefined;
  const isRunningRegion = result.started;
  // If a machine moved to or from this region after the checkpoint, the restore has undone this region's half of the
  // move.
  const moves = isRunningRegion ? await settleMoves({ fleet, mayWrite: true }) : undefined;
  const isOlderThanMoveNotes = result.lostSeconds * 1000 > MOVE_NOTES_FOR_MS && Object.keys(fleet.regions).length > 1;
  if (isOlderThanMoveNotes)
    note(
      "Regions remember moves for a week. The checkpoint is older, so a machine that moved after it may have no row, or two.",
    );
  // The global index may still list apps that the restored region no longer has.
  if (isRunningRegion) await warnOfStaleIndexApps(fleet, cluster, options);
  return moves;
}

/** The stage is `opening` while the new generation is being committed, and `open` once that has succeeded. */
function interruptedText(cluster: string, stage: "opening" | "open", generation: number): string {
  const then = `The agents of ${cluster} restart from it within a minute, and put later writes aside.`;
  return stage === "opening"
    ? `Generation ${generation} may have started. Check with \`patina status\`. If it has: ${then}`
    : `Generation ${generation} has started, which cannot be reverted. ${then} Run the command again to wait for them.`;
}
