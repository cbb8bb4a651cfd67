/** Defines the `patina apps` command group, and implements `list` and `withdraw`. */
import { PatinaClient } from "@patina/api/client";
import { AppError, EXIT, messageOf } from "@patina/base";
import { type Answer, API, HEALTH_FILTERS, HEALTH_GROUPS } from "@patina/contract";
import {
  ago,
  type AppState,
  causeText,
  changedText,
  healthyText,
  shellWord,
  uncheckedText,
  whereEmptied,
} from "@patina/health";
import { agentsOf, bestQueryTargets, findFleetAgent } from "@patina/operator";
import { type Command, Option } from "commander";
import { pc } from "../../colours.ts";
import { confirmOrReportDryRun, type DestructiveFlags, withDestructiveOptions } from "../../operations/destructive.ts";
import { type CommonOptions, loadFleet, loadFleetForReading, withCommon } from "../../options/options.ts";
import { TIME_HELP } from "../../options/typed-times.ts";
import { counted, note, print, renderTable } from "../../output.ts";
import { addExplain } from "./explain.ts";
import { addHistory } from "./history.ts";
import { addLocal } from "./local.ts";
import { resolveApp } from "./resolve.ts";

export function addApps(program: Command): void {
  const apps = program.command("apps");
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
  addExplain(apps);
  addHistory(apps);
  addLocal(apps);
  withDestructiveOptions(withCommon(apps.command("withdraw")))
    .description("confirm that a region lost many apps at once, and remove them from the index")
    .requiredOption("--region <region>", "the region whose apps are really gone")
    .action(withdrawApps);
}

type Page = Answer<typeof API.listAppHealth>;

interface ListFlags extends CommonOptions {
  readonly limit: string;
  readonly after: string;
  readonly group?: string;
  readonly health?: string;
}

const COLOURS: Readonly<Record<AppState, (text: string) => string>> = {
  down: pc.red,
  degraded: pc.yellow,
  unknown: pc.dim,
  healthy: pc.green,
  standby: pc.dim,
};

function addAppList(apps: Command): void {
  withCommon(apps.command("list").description("list apps with their health and regions, least healthy first"))
    .addOption(
      new Option(
        "--health <which>",
        "list only apps that are `down`, `unhealthy` (down or degraded), or `emptied` (recently lost their last endpoint)",
      ).choices(HEALTH_FILTERS),
    )
    .option("--limit <count>", "the maximum number of apps to show", "50")
    .option(
      "--after <app>",
      "continue the list after this app; with -o json and without --health, the list is sorted by name",
      "",
    )
    .addOption(
      new Option("--group <group>", "with --after: the part of the list in which the previous page ended").choices(
        HEALTH_GROUPS,
      ),
    )
    .action(listApps);
}

async function listApps(options: ListFlags): Promise<void> {
  const { limit, after, group, health } = options;
  if (group !== undefined && (after === "" || health === "emptied")) {
    throw new AppError("bad-request", "--group needs --after, and does not apply to --health emptied", {
      hint: "Use the flags that the previous page printed, or leave out --group.",
    });
  }
  const fleet = await loadFleetForReading(options);
  const agent = await findFleetAgent(fleet);
  // Unfiltered JSON is sorted by name, because a script that pages through it could otherwise miss an app whose health
  // changes between two pages. A group continues a list that was sorted by health.
  const order = options.output === "json" && health === undefined && group === undefined ? "name" : "health";
  const query = { limit, after, order, ...(group && { group }), ...(health && { health }) };
  const page = await agent.call(API.listAppHealth, { query });
  print(options.output, page, () => renderTable(["app", "regions", "health"], page.apps.map(rowOf)));
  if (page.next !== null) note(pc.dim(`${nextPageHint(page, health)} ${cursorFlags(page.next, page.nextGroup)}`));
  warnIfIncomplete(page, health);
}

/** The group keeps the position in the list even if the app's health changes before the next page. */
function cursorFlags(app: string, group: Page["nextGroup"]): string {
  return `--after ${shellWord(app)}${group === undefined ? "" : ` --group ${group}`}`;
}

function nextPageHint({ total, hurt: fleetTotals }: Page, health: string | undefined): string {
  if (health === undefined) return `${total} apps in total; continue with`;
  return `${countMatching(fleetTotals, health)} such apps; continue with --health ${health}`;
}

/** Counts the matching apps of the whole fleet, not just those on this page. */
function countMatching({ down, degraded, emptied }: Page["hurt"], health: string): number | undefined {
  if (health === "emptied") return emptied?.count;
  return health === "down" ? down.count : down.count + degraded.count;
}

function warnIfIncomplete({ hurt: { uncounted, emptied } }: Page, health: string | undefined): void {
  if (uncounted.length > 0)
    note(`${pc.yellow("warning")} Not all apps in ${uncounted.join(", ")} are counted, so more may be unhealthy.`);
  if (health !== "emptied") return;
  const unchecked = uncheckedText(emptied?.unchecked ?? []);
  if (unchecked !== undefined) note(`${pc.yellow("warning")} ${unchecked}.`);
}

function rowOf({ app, regions, health, emptied }: Page["apps"][number]): string[] {
  // The index calls a region `standby` whenever no machine is started there, even if they have all crashed.
  const places = regions.map(({ region, class: cls, cause }) =>
    cls === "serving" || cause !== undefined ? region : `${region} (${cls})`,
  );
  const where = places.join(" ") + (regions.some(({ local }) => local === true) ? pc.dim(", local") : "");
  const loss =
    emptied && `${pc.yellow(`no endpoints${whereEmptied(emptied)}`)}: ${changedText(emptied)} ${ago(emptied.agoMs)}`;
  const causes = regions.flatMap(({ region, cause, example }) =>
    cause === undefined ? [] : `in ${region}, ${causeText(cause, example)}`,
  );
  const counts = regions.flatMap(({ region, cause, machines }) =>
    cause === undefined && machines !== undefined ? `${healthyText(machines)} in ${region}` : [],
  );
  // Only a local app can be emptied in one region, and unhealthy in another.
  if (loss !== undefined && causes.length === 0) return [app, where, loss];
  const details = [...causes, ...counts, ...(loss === undefined ? [] : [loss])].join("; ");
  if (details === "") return [app, where, COLOURS[health](health)];
  return [app, where, health === "healthy" ? pc.yellow(details) : `${COLOURS[health](health)}: ${details}`];
}

const COUNT_TIMEOUT_MS = 3000;

/**
 * Confirms that a region really has lost many apps at once. Its publisher holds back such a removal, in case it is a
 * mistake.
 *
 * Sends the confirmation to every agent of the region, because each one holds back the removals, and any of them may
 * become the publisher.
 */
async function withdrawApps(options: CommonOptions & DestructiveFlags & { region: string }): Promise<void> {
  const fleet = await loadFleet(options);
  const agents = agentsOf(fleet, options.region);
  if ((await bestQueryTargets(fleet)).kind === "standalone")
    note("A standalone fleet has no index, so its apps disappear with their rows and need no confirmation.");
  // Failures are ignored while counting. Unreachable agents are reported after the confirmation below.
  const publishers = await Promise.allSettled(
    agents.map(async ({ api }) => new PatinaClient(api).call(API.getBorder, { timeoutMs: COUNT_TIMEOUT_MS })),
  );
  // Each agent reports how many removals it is holding back. These are the same apps, so the counts are not added up.
  const heldBackApps = Math.max(0, ...publishers.map((it) => (it.status === "fulfilled" ? it.value.held : 0)));
  if (
    !(await confirmOrReportDryRun(options, [
      `remove ${counted(heldBackApps, "app")} of ${options.region} from the index`,
    ]))
  )
    return;
  const confirmations = agents.map(async ({ api }) => new PatinaClient(api).call(API.confirmWithdrawals));
  const outcomes = await Promise.allSettled(confirmations);
  const confirmedCounts = outcomes.flatMap((outcome) =>
    outcome.status === "fulfilled" ? [outcome.value.confirmed] : [],
  );
  outcomes.forEach((outcome, i) => {
    if (outcome.status === "rejected") note(`missing ${agents[i]?.name}: ${messageOf(outcome.reason)}`);
  });
  if (confirmedCounts.length < agents.length) process.exitCode = EXIT.unreachable;
  const apps = Math.max(0, ...confirmedCounts);
  print(
    options.output,
    { region: options.region, confirmed: apps },
    () => `${apps} apps are gone from ${options.region}\n`,
  );
}
