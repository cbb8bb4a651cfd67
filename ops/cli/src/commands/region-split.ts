/**
 * Implements `patina region split`, which transfers workers and their machines to another region while the machines
 * stay in the endpoint lists. The operator runs it twice:
 *
 * - With `--worker`, it tells the old region to keep listing the worker's machines while its agent is stopped, and
 *   creates the worker's join bundle for the new region.
 * - Without `--worker`, it moves the machine rows of workers that have since joined the new region, and then revokes
 *   and evicts those workers in the old region.
 */
import { AppError } from "@patina/base";
import type { Command } from "commander";
import { withDestructiveOptions } from "../operations/destructive.js";
import { withJoinBundleOptions } from "./dir-option.js";
import { collect, loadFleet, withCommon } from "./options.js";
import { passRegionTo, withRegion } from "./region-option.js";
import { finishSplit } from "./region-split-finish.js";
import { prepare, type SplitFlags } from "./region-split-prepare.js";

export function addRegionSplit(region: Command): void {
  const command = withRegion(region.command("split"), { help: "the workers' old region" });
  withDestructiveOptions(withJoinBundleOptions(withCommon(command)))
    .description(
      "transfer workers and their machines to another region; run it with --worker, and again without it once the workers have joined",
    )
    .argument("<new-region>", "the region that receives the workers")
    .option(
      "--worker <name>",
      "prepare this worker, and create its join bundle for the new region (repeatable)",
      collect,
    )
    .option("--table <table>", "the table that holds the machines", "machines")
    .option("--column <column>", "the column that holds each machine's worker", "worker")
    .action(
      passRegionTo(async (from, to: string, flags: SplitFlags) => {
        if (from === to)
          throw new AppError("bad-request", `${to} is the workers' old region`, {
            hint: "Specify two different regions.",
          });
        const split = { fleet: await loadFleet(flags), from, to, flags };
        await (flags.worker === undefined ? finishSplit(split) : prepare(split, flags.worker));
      }),
    );
}
