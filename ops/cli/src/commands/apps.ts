/**
 * Defines the `patina apps` command group, and implements two of its subcommands. `resolve` looks up where an app is
 * running, once or continuously. `withdraw` confirms that a region really has lost many apps at once. A region holds
 * back such a mass removal from the global index, in case it is a mistake.
 */
import { authorizedFetch, PatinaClient } from "@patina/api/client";
import { AppError, type ErrorCode, messageOf, EXIT, printable } from "@patina/base";
import { connect, PatinaError } from "@patina/client";
import { type Answer, API, urlOf } from "@patina/contract";
import {
  defaultEndpointRules,
  formatAddress,
  healthOf,
  isAllFailing,
  listMachines,
  type MachineRow,
  demotedRows,
  reasonFor,
} from "@patina/endpoints";
import { explainCommand } from "@patina/health";
import { agentsOf, bestQueryTargets, entryAgentOf } from "@patina/operator";
import { type Command, Option } from "commander";
import { pc } from "../colours.js";
import { confirmPlan, destructive, type DestructiveFlags } from "../operations/destructive.js";
import { counted, note, print, printJson, printText, renderTable } from "../output.js";
import { addAppList } from "./apps-list.js";
import { addExplain } from "./explain.js";
import { addHistory, resolvePast } from "./history.js";
import { resolvingAgent } from "./resolving-agent.js";
import { onSameFleet } from "./suggestions.js";
import { TIME_HELP } from "./typed-times.js";
import { type CommonOptions, fleetOf, fleetToRead, withCommon } from "./options.js";

type PlacementDocument = Answer<typeof API.getPlacement>;

const INSTANCES_SHOWN = 8;
const COUNT_TIMEOUT_MS = 3000;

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
  destructive(withCommon(apps.command("withdraw")))
    .description("confirm that a region lost many apps at once, and remove them from the index")
    .requiredOption("--region <region>", "the region whose apps are really gone")
    .action(withdrawApps);
}

/**
 * Sends the confirmation to every agent of the region, because each one holds back the removals, and any of them may
 * become the publisher.
 */
async function withdrawApps(options: CommonOptions & DestructiveFlags & { region: string }): Promise<void> {
  const fleet = await fleetOf(options);
  const agents = agentsOf(fleet, options.region);
  if ((await bestQueryTargets(fleet)).kind === "standalone")
    note("A standalone fleet has no index, so its apps disappear with their rows and need no confirmation.");
  // Failures are ignored while counting. Unreachable agents are reported after the confirmation below.
  const publishers = await Promise.allSettled(
    agents.map(async ({ api }) => new PatinaClient(api).call(API.getBorder, { timeoutMs: COUNT_TIMEOUT_MS })),
  );
  // Each agent reports how many removals it is holding back. These are the same apps, so the counts are not added up.
  const heldBackApps = Math.max(0, ...publishers.map((it) => (it.status === "fulfilled" ? it.value.held : 0)));
  if (!(await confirmPlan(options, [`remove ${counted(heldBackApps, "app")} of ${options.region} from the index`])))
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

interface ResolveFlags extends CommonOptions {
  readonly near?: string;
  readonly regions?: string;
  readonly maxAge?: string;
  readonly wait?: string;
  readonly live?: boolean;
  readonly at?: string;
  readonly watch?: boolean;
}

async function resolveApp(app: string, options: ResolveFlags): Promise<void> {
  if (options.watch === true) return watchApp(app, options);
  if (options.at !== undefined) return resolvePast(app, options.at, options);
  const fleet = await fleetToRead(options);
  const { agent, kind } = await resolvingAgent(fleet, app, options.near);
  const query = {
    // A worker looks only in its own region unless it is asked to look everywhere.
    ...(kind === "routers" ? {} : { everywhere: "true" }),
    ...(options.near === undefined ? {} : { near: options.near }),
    ...(options.regions === undefined ? {} : { regions: options.regions }),
    ...(options.maxAge === undefined ? {} : { max_age: options.maxAge }),
    ...(options.wait === undefined ? {} : { wait: options.wait }),
    ...(options.live === true ? { require: "live" } : {}),
  };
  const placement = await agent.call(API.getPlacement, { path: { app }, query });
  print(options.output, placement, () => placementText(app, placement));
  for (const region of placement.regions) {
    const health = healthOf(listMachines([region], defaultEndpointRules));
    if (!isAllFailing(health)) continue;
    const text = `no machine passes its checks in ${region.region}: ${health.failing} failing, ${health.silent} unreachable`;
    note(`${pc.yellow("warning")} ${text}`);
  }
  if (options.output === "table" && (placement.endpoints?.length ?? 0) === 0)
    note(`No endpoints were found. To see why, run \`${onSameFleet(explainCommand(app), options)}\`.`);
  const { near } = options;
  // A place without a comma is a region's name. It cannot be checked if the answer came from a worker that may know
  // only part of the fleet.
  if (near !== undefined && !near.includes(",") && kind !== "workers" && !(near in fleet.regions))
    note(`there is no region ${near}, so --near had no effect`);
  if (placement.result === "absent") process.exitCode = EXIT.absent;
  if (placement.result === "unknown") process.exitCode = EXIT.unreachable;
}

/**
 * Prints the app's endpoints after every change, and switches to another agent if the current one fails. Prints nothing
 * until a region has reported its machines.
 */
async function watchApp(app: string, { near, regions, ...options }: ResolveFlags): Promise<void> {
  urlOf(API.watchApp, { path: { app } }); // Throws if the name cannot be part of a URL.
  const fleet = await fleetToRead(options);
  // Through a tunnel or a local socket, only the entry agent is reachable, so there is no other agent to switch to.
  const entryAgent = entryAgentOf(fleet);
  const { agents } = await resolvingAgent(fleet, app, near);
  const client = connect(
    (entryAgent === undefined ? agents : [entryAgent]).map(({ api }) => api),
    { fetch: authorizedFetch },
  );
  const wanted = { ...(near !== undefined && { near }), ...(regions !== undefined && { regions: regions.split(",") }) };
  try {
    for await (const { endpoints } of client.watch(app, wanted)) {
      if (!process.stdout.writable) return;
      if (endpoints === undefined) continue;
      if (options.output === "json") printJson(endpoints);
      else printText(`${endpoints.map(({ host, port }) => formatAddress(host, port)).join(" ")}\n`);
    }
  } catch (thrown) {
    throw thrown instanceof PatinaError
      ? new AppError(thrown.code as ErrorCode, thrown.message, { cause: thrown })
      : thrown;
  }
}

function placementText(app: string, { result, complete, regions, missing }: PlacementDocument): string {
  const colourUnlessFound = result === "absent" ? pc.yellow : pc.red;
  const colour = result === "found" ? pc.green : colourUnlessFound;
  let text = `${printable(app)}: ${colour(result)}${complete ? "" : pc.dim(" (incomplete)")}\n`;
  if (regions.length > 0) {
    text += renderTable(
      ["region", "class", "grade", "age", "source", "machines", "note"],
      regions.map(({ region, class: cls, grade, ageMs, source, instances, contact, note: why }) => {
        return [
          region,
          cls,
          grade,
          `${(ageMs / 1000).toFixed(1)} s`,
          source,
          instances.length,
          [contact, why].filter(Boolean).join(": "),
        ];
      }),
    );
    text += instancesText(regions);
  }
  for (const { region, reason } of missing) text += `${pc.yellow("missing")} ${region}: ${reason}\n`;
  return text;
}

function instancesText(regions: PlacementDocument["regions"]): string {
  const rows = regions.flatMap((placedRegion) => {
    const { region, instances } = placedRegion;
    const demoted = demotedRows(placedRegion, defaultEndpointRules);
    // The worker's name is followed by the reason, if any, why its machine gets no traffic, as in `iad-1 (drained)`.
    const workerCell = (row: MachineRow): unknown => {
      const reason = demoted.has(row)
        ? "unconfirmed"
        : reasonFor(placedRegion, row)?.replace("worker-", "").replace("-", " ");
      const { worker } = row;
      return reason === undefined ? worker : `${typeof worker === "string" ? worker : ""} (${reason})`;
    };
    const listed = instances
      .slice(0, INSTANCES_SHOWN)
      .map((row) => [region, row["id"], row["state"], workerCell(row), row["address"]]);
    const omitted = instances.length - listed.length;
    return omitted === 0 ? listed : [...listed, [region, `and ${omitted} more (-o json lists all)`, "", "", ""]];
  });
  return rows.length === 0 ? "" : `\n${renderTable(["region", "machine", "state", "worker", "address"], rows)}`;
}
