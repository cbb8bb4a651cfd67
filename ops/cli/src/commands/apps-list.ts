/**
 * Implements `patina apps list`, which prints one page of the fleet's apps with their health and regions. The table
 * shows the least healthy apps first. The list comes from a router, or from a worker if the fleet has a single region
 * and no routers.
 */
import { AppError } from "@patina/base";
import { type Answer, API, HEALTH_FILTERS, HEALTH_GROUPS } from "@patina/contract";
import { ago, type AppState, causeText, changedText, healthyText, shellWord, uncheckedText } from "@patina/health";
import { findFleetAgent } from "@patina/operator";
import { type Command, Option } from "commander";
import { pc } from "../colours.js";
import { note, print, renderTable } from "../output.js";
import { type CommonOptions, loadFleetForReading, withCommon } from "./options.js";

type Page = Answer<typeof API.listAppHealth>;

interface Flags extends CommonOptions {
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

export function addAppList(apps: Command): void {
  withCommon(apps.command("list").description("list apps with their health and regions, least healthy first"))
    .addOption(
      new Option(
        "--health <which>",
        "list only apps that are `down`, `unhealthy` (down or degraded), or `emptied` (recently lost their last endpoint)",
      ).choices(HEALTH_FILTERS),
    )
    .option("--limit <count>", "the maximum number of apps to show", "50")
    .option("--after <app>", "continue the list after this app", "")
    .addOption(
      new Option("--group <group>", "with --after: the part of the list in which the previous page ended").choices(
        HEALTH_GROUPS,
      ),
    )
    .action(listApps);
}

async function listApps(options: Flags): Promise<void> {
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

/** `uncounted` lists the regions with incomplete health totals, and `unchecked` those not searched for emptied apps. */
function warnIfIncomplete({ hurt: { uncounted, emptied } }: Page, health: string | undefined): void {
  if (uncounted.length > 0)
    note(`${pc.yellow("warning")} Not all apps in ${uncounted.join(", ")} are counted, so more may be unhealthy.`);
  if (health !== "emptied") return;
  const unchecked = uncheckedText(emptied?.unchecked ?? []);
  if (unchecked !== undefined) note(`${pc.yellow("warning")} ${unchecked}.`);
}

/** `emptied` is set if the app has recently lost its last endpoint, and describes that change. */
function rowOf({ app, regions, health, emptied }: Page["apps"][number]): string[] {
  const places = regions.map(({ region, class: cls }) => (cls === "serving" ? region : `${region} (${cls})`));
  if (emptied !== undefined)
    return [app, places.join(" "), `${pc.yellow("no endpoints")}: ${changedText(emptied)} ${ago(emptied.agoMs)}`];
  const causes = regions.flatMap(({ region, cause }) =>
    cause === undefined ? [] : `in ${region}, ${causeText(cause)}`,
  );
  const counts = regions.flatMap(({ region, cause, machines }) =>
    cause === undefined && machines !== undefined ? `${healthyText(machines)} in ${region}` : [],
  );
  const details = [...causes, ...counts].join("; ");
  if (details === "") return [app, places.join(" "), COLOURS[health](health)];
  return [app, places.join(" "), health === "healthy" ? pc.yellow(details) : `${COLOURS[health](health)}: ${details}`];
}
