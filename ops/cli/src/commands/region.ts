/**
 * Defines the `patina region` command group, and implements `restore`, `rollback` and `readmit`. All three start a new
 * generation of a cluster: its agents restart from a checkpoint, and reject data from earlier generations. The global
 * index can also be rebuilt from the regions instead of a checkpoint. The procedure is in @patina/restore, and this
 * file handles options, confirmation and output.
 */
import { MOVE_NOTES_FOR_MS } from "@patina/moves";
import { agentsOf, callerName, GLOBAL_CLUSTER, type MovesFound, settleMoves } from "@patina/operator";
import { openSource } from "@patina/backup";
import { readmitRegion, type RestoreCluster, restoreCluster, type RestoredCluster } from "@patina/restore";
import { systemNow } from "@patina/system";
import type { Command } from "commander";
import { pc } from "../colours.js";
import { operatorClaimant } from "../contexts/claimant.js";
import { confirmPlan, destructive, type DestructiveFlags, announcePlan } from "../operations/destructive.js";
import { onInterrupt } from "../operations/interruption.js";
import { userAtHost } from "../operations/operation.js";
import { note, print, seconds } from "../output.js";
import { restoreProgress } from "../restore-progress.js";
import { noteGhosts } from "./ghosts.js";
import { movesText } from "./moves-text.js";
import { type CommonOptions, fleetOf, withCommon } from "./options.js";
import { checkpointArgument } from "./typed-times.js";
import { addRegionDrain } from "./region-drain.js";
import { addRegionRetire } from "./region-retire.js";
import { addRegionSplit } from "./region-split.js";
import { inRegion, withRegion } from "./region-option.js";
import { addRegionAdd } from "./region-add.js";
import { addRegionUndo } from "./region-undo.js";
import { dryRunText, planLines, restoredText, rolledBackText } from "./restore-text.js";

interface Flags extends CommonOptions, Omit<DestructiveFlags, "output"> {
  readonly store?: string;
}

interface RestoreFlags extends Flags {
  readonly from: string;
  readonly replace?: boolean;
  readonly source?: string;
  readonly sourceKeyFile?: string;
}

interface RollbackFlags extends Flags {
  /** The checkpoint to roll back to. It is absent when the global index is rebuilt from the regions. */
  readonly to?: string;
}

const CHECKPOINT_HELP =
  "a checkpoint id, `latest`, or a time, which selects everything that was checkpointed up to then";
/** The value of `--from` that rebuilds the global index from the regions. */
const REGIONS = "regions";

export function addRegion(program: Command): void {
  const region = program
    .command("region")
    .description("undo a bad write; add, drain, restore, roll back, split or retire a region");
  addRegionAdd(region);
  addRegionDrain(region);
  withRestoreOptions(withRegion(region.command("restore"), { orGlobal: true }))
    .option("--source <url>", "copy the region's data from another fleet's store, without its members and tokens")
    .option("--source-key-file <file>", "the key file for --source, if that store is signed or encrypted")
    .action(inRegion(restore));
  withRollbackOptions(withRegion(region.command("rollback"), { orGlobal: true })).action(inRegion(rollback));
  destructive(withCommon(withRegion(region.command("readmit"))))
    .description("let a region publish its apps again after it lost its disks and checkpoints, and started over")
    .action(inRegion(readmit));
  addRegionUndo(region);
  addRegionSplit(region);
  addRegionRetire(region);
  const global = program
    .command("global", { hidden: true })
    .description("old names of `region restore --global` and `region rollback --global`");
  withRestoreOptions(global.command("restore", { hidden: true })).action((options: RestoreFlags) =>
    restore(GLOBAL_CLUSTER, options),
  );
  withRollbackOptions(global.command("rollback", { hidden: true })).action((options: RollbackFlags) =>
    rollback(GLOBAL_CLUSTER, options),
  );
  destructive(withCommon(global.command("rebuild")))
    .description("discard the index, and build it from the regions again")
    .action((options: RollbackFlags) => rollback(GLOBAL_CLUSTER, options));
}

function withRestoreOptions(command: Command): Command {
  const from = `${CHECKPOINT_HELP}. With --global, \`${REGIONS}\` builds the index from the regions`;
  return destructive(withCommon(command.description("restore a lost cluster from a checkpoint, as a new generation")))
    .requiredOption("--from <checkpoint>", from, checkpointArgument)
    .option("--store <url>", "the checkpoint store to use (default: the store in the fleet's configuration)")
    .option("--replace", "replace existing data; agents restart, and keep their old data directories");
}

function withRollbackOptions(command: Command): Command {
  return destructive(
    withCommon(command.description("reset a running cluster to a checkpoint, as a new generation")),
  ).requiredOption("--to <checkpoint>", CHECKPOINT_HELP, checkpointArgument);
}

async function restore(cluster: string, options: RestoreFlags): Promise<void> {
  const { from, replace, dryRun, output } = options;
  // A rollback without `to` rebuilds the index from the regions.
  if (from === REGIONS && cluster === GLOBAL_CLUSTER) return rollback(cluster, options);
  const source =
    options.source === undefined
      ? undefined
      : await openSource({ store: options.source, keyFile: options.sourceKeyFile }, note);
  const mode = replace === true ? "replace" : "restore";
  const { result, took, moves } = await runRestore({ cluster, action: "restore" }, options, async (common) =>
    restoreCluster({ ...common, from, source, mode, reason: "restore" }),
  );
  print(output, { ...result, moves }, () =>
    dryRun === true ? dryRunText(result, mode) : restoredText(result, took) + (moves ? movesText(moves) : ""),
  );
  if (dryRun !== true && !result.started)
    note(
      "No agent answers. Each one restores itself when it starts (`npm start`, or your service manager), or within a minute if it is running but unreachable from this host.",
    );
  if (dryRun !== true && !result.started && cluster !== GLOBAL_CLUSTER)
    note(
      "Once the agents are running, run `patina move --settle` to complete machine moves made after the checkpoint.",
    );
}

async function rollback(cluster: string, options: RollbackFlags): Promise<void> {
  const action = options.to === undefined ? "rebuild" : "rollback";
  const { to: from, reason = action } = options;
  const ran = await runRestore({ cluster, action }, options, async (common) =>
    restoreCluster({ ...common, from, mode: "rollback", reason }),
  );
  printRolledBack(options, ran);
}

/**
 * Restarts a region from a fresh checkpoint as a new generation. The plan is confirmed first, so that a dry run takes
 * no checkpoint.
 */
async function readmit(region: string, options: Flags): Promise<void> {
  agentsOf(await fleetOf(options), region); // Throws if the region is unknown.
  const plan = [
    `take a checkpoint of ${region}, and restart all its agents from it as a new generation`,
    "set aside any writes made between the checkpoint and the restart",
  ];
  if (!(await confirmPlan(options, plan))) return;
  const readmitting = { cluster: region, action: "readmit", isConfirmed: true };
  printRolledBack(options, await runRestore(readmitting, options, readmitRegion));
}

interface RestoreOutcome {
  readonly result: RestoredCluster;
  readonly took: string;
  /** The result of settling machine moves. It is set only for a region whose agents are running. */
  readonly moves: MovesFound | undefined;
}

/**
 * Runs a restore procedure with progress output and confirmation, and then settles the machine moves that it affected.
 * `isConfirmed` means that the caller has already shown its own plan.
 */
async function runRestore(
  { cluster, action, isConfirmed = false }: { cluster: string; action: string; isConfirmed?: boolean },
  options: Flags,
  procedure: (common: Omit<RestoreCluster, "from" | "mode" | "reason">) => Promise<RestoredCluster>,
): Promise<RestoreOutcome> {
  const { store, dryRun, output, reason } = options;
  const began = systemNow().monotonicMs;
  const found = await fleetOf(options);
  // `--store` also clears `successors`, the other stores to which the fleet may have moved.
  const fleet =
    store === undefined ? found : { ...found, checkpoints_by_cluster: { [cluster]: store }, successors: {} };
  const progress = restoreProgress(output, dryRun === true);
  const result = await procedure({
    fleet,
    cluster,
    isDryRun: dryRun === true,
    // Who requested the restore and why, for the audit log.
    asked: { action, by: callerName(fleet, cluster, process.env), user: userAtHost(), reason },
    confirm: async (plan) => {
      progress.end();
      if (!isConfirmed) await announcePlan(options, planLines(plan, fleet, "source" in options));
      // Set the message that Ctrl-C prints. `onStage` replaces it once the restore starts to take effect.
      onInterrupt(`${cluster} stays as it is.`);
    },
    onStage: (stage, generation) => onInterrupt(interruptedText(cluster, stage, generation)),
    claimant: operatorClaimant(fleet, cluster),
    onProgress: (where, at) => progress.show(where, at),
    say: (message) => {
      progress.end();
      note(pc.dim(message));
    },
  }).finally(() => progress.end());
  if (dryRun === true) await announcePlan(options, planLines(result, fleet, "source" in options));
  if (result.routersBehind.length > 0) {
    note(
      `These routers have not caught up yet: ${result.routersBehind.join(", ")}. \`patina verify --all\` shows what they lack.`,
    );
  }
  const isRunningRegion = result.started && cluster !== GLOBAL_CLUSTER;
  // If a machine moved to or from this region after the checkpoint, the restore has undone this region's half of the
  // move.
  const moves = isRunningRegion ? await settleMoves({ fleet, mayWrite: true }) : undefined;
  const isOlderThanMoveNotes = result.lostSeconds * 1000 > MOVE_NOTES_FOR_MS && Object.keys(fleet.regions).length > 1;
  if (isOlderThanMoveNotes && cluster !== GLOBAL_CLUSTER)
    note(
      "Regions remember moves for a week. The checkpoint is older, so a machine that moved after it may have no row, or two.",
    );
  if (isRunningRegion) await noteGhosts(fleet, cluster, options);
  return { result, moves, took: seconds(systemNow().monotonicMs - began) };
}

function interruptedText(cluster: string, stage: "opening" | "open", generation: number): string {
  const then = `The agents of ${cluster} restart from it within a minute, and put later writes aside.`;
  return stage === "opening"
    ? `Generation ${generation} may have started. Check with \`patina status\`. If it has: ${then}`
    : `Generation ${generation} has started, which cannot be reverted. ${then} Run the command again to wait for them.`;
}

/** Prints the result of a rollback. In its JSON, `rows` counts the changed rows rather than all restored rows. */
function printRolledBack({ output, dryRun }: Flags, { result, took, moves }: RestoreOutcome): void {
  print(output, { ...result, rows: result.changed, moves }, () =>
    dryRun === true ? dryRunText(result, "rollback") : rolledBackText(result, took) + (moves ? movesText(moves) : ""),
  );
}
