/** Defines the `patina region` command group. */
import type { Command } from "commander";
import { withDestructiveOptions } from "../../operations/destructive.ts";
import { withDir, withLocations } from "../../options/dir-option.ts";
import { withCommon } from "../../options/options.ts";
import { passRegionTo, withRegion, withRegions } from "../../options/region-option.ts";
import { checkpointArgument } from "../../options/typed-times.ts";
import type { InitFlags } from "../fleet/init.ts";
import { addRegionRetire } from "../fleet/retire-region.ts";
import { addRegionDrain } from "./drain.ts";
import { readmit, REGIONS, restore, rollback } from "./restore.ts";
import { addRegionSplit } from "./split.ts";
import { addRegionUndo } from "./undo.ts";

const CHECKPOINT_HELP =
  "a checkpoint id, `latest`, or a time, which selects everything that was checkpointed up to then";
const KEEP_LEASED_HELP = "keep the machines that registrars and schedulers hold under leases as they are now (default)";
const NO_KEEP_LEASED_HELP = "revert leased machines too: dead ones may return, and running ones may disappear";

const AT_ONCE = [
  "--at-once",
  "commit without waiting for the agents to prepare the new database; they refuse writes until they have",
] as const;

const FORCE = ["--force", "continue even if half or more of the running agents cannot restore now"] as const;

export function addRegion(program: Command): void {
  const region = program.command("region");
  addRegionAdd(region);
  addRegionDrain(region);
  withRestoreOptions(withRegion(region.command("restore"), { orGlobal: true }))
    .option("--source <url>", "copy the region's data from another fleet's store, without its members and tokens")
    .option("--source-key-file <file>", "the key file for --source, if that store is signed or encrypted")
    .option("--keep-leased", `with --replace, ${KEEP_LEASED_HELP}`)
    .option("--no-keep-leased", `with --replace, ${NO_KEEP_LEASED_HELP}`)
    .action(passRegionTo(restore));
  withRollbackOptions(withRegion(region.command("rollback"), { orGlobal: true }))
    .option("--keep-leased", KEEP_LEASED_HELP)
    .option("--no-keep-leased", NO_KEEP_LEASED_HELP)
    .action(passRegionTo(rollback));
  withDestructiveOptions(withCommon(withRegion(region.command("readmit"))))
    .description("let a region publish its apps again after it lost its disks and checkpoints, and started over")
    .option(...FORCE)
    .action(passRegionTo(readmit));
  addRegionUndo(region);
  addRegionSplit(region);
  addRegionRetire(region);
}

function withRestoreOptions(command: Command): Command {
  const from = `${CHECKPOINT_HELP}. With --global, \`${REGIONS}\` builds the index from the regions`;
  return withDestructiveOptions(
    withCommon(command.description("restore a lost cluster from a checkpoint, as a new generation")),
  )
    .requiredOption("--from <checkpoint>", from, checkpointArgument)
    .option(...AT_ONCE)
    .option(...FORCE)
    .option("--store <url>", "the checkpoint store to use (default: the store in the fleet's configuration)")
    .option("--replace", "replace existing data; agents keep their old data directories");
}

function withRollbackOptions(command: Command): Command {
  return withDestructiveOptions(
    withCommon(command.description("reset a running cluster to a checkpoint, as a new generation")),
  )
    .option(...AT_ONCE)
    .option(...FORCE)
    .requiredOption("--to <checkpoint>", CHECKPOINT_HELP, checkpointArgument);
}

/** The action is imported on demand, so that other `region` commands do not load the code that generates keys. */
function addRegionAdd(region: Command): void {
  const command = region
    .command("add")
    .description("add a region with its own CA to the fleet directory, or bring back a retired region");
  withLocations(withDir(withRegions(command, "the new region (repeatable)"))).action(async (flags: InitFlags) =>
    (await import("../fleet/init.ts")).addRegions(flags),
  );
}
