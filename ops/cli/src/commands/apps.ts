/**
 * Defines the `patina apps` command group, and the options of `resolve`, `watch` and `withdraw`. Each subcommand is
 * implemented in its own file.
 */
import { type Command, Option } from "commander";
import { withDestructiveOptions } from "../operations/destructive.js";
import { addAppList } from "./apps-list.js";
import { resolveApp, watchApp } from "./apps-resolve.js";
import { withdrawApps } from "./apps-withdraw.js";
import { addExplain } from "./explain.js";
import { addHistory } from "./history.js";
import { withCommon } from "./options.js";
import { TIME_HELP } from "./typed-times.js";

export function addApps(program: Command): void {
  const apps = program.command("apps").description("list and resolve apps, and find out why an app gets no traffic");
  addAppList(apps);
  withCommon(apps.command("resolve").description("look up where an app is running").argument("<app>"))
    .option("--near <place>", "sort by distance from a region, or from latitude,longitude")
    .option("--regions <list>", "query only these regions (comma-separated)")
    .option("--max-age <seconds>", "accept cached results only up to this age")
    .option(
      "--wait <token>",
      "wait until the region has received this write, given as ACTOR_ID:VERSION from `exec -o json`",
    )
    .option("--live", "accept only live results from the regions, not cached ones")
    .addOption(
      new Option("--at <time>", `show where the app was running at ${TIME_HELP}`).conflicts([
        "near",
        "regions",
        "maxAge",
        "wait",
        "live",
      ]),
    )
    .addOption(
      new Option("--watch", "print the app's endpoints now, and again after every change").conflicts([
        "maxAge",
        "wait",
        "live",
        "at",
      ]),
    )
    .action(resolveApp);
  withCommon(
    apps
      .command("watch", { hidden: true })
      .description("print an app's endpoints now, and after every change")
      .argument("<app>"),
  ).action(watchApp);
  // These two also work without `apps`, as in `patina explain`.
  for (const add of [addExplain, addHistory]) {
    add(apps);
    add(program, { hidden: true });
  }
  withDestructiveOptions(withCommon(apps.command("withdraw")))
    .description("confirm that a region lost many apps at once, and remove them from the index")
    .requiredOption("--region <region>", "the region whose apps are really gone")
    .action(withdrawApps);
}
