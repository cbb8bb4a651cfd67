/**
 * Implements `patina apps resolve APP`, which looks up an app's placement: the regions in which it runs, and its
 * machines there. `--watch` keeps printing the endpoints as they change, and `--at` reads the app's history instead.
 * The exit status tells an app that exists nowhere (`absent`) from one that may be in an unreachable region
 * (`unknown`).
 */
import { authorizedFetch } from "@patina/api/client";
import { AppError, type ErrorCode, EXIT, printable } from "@patina/base";
import { connect, PatinaError } from "@patina/client";
import { type Answer, API, urlOf } from "@patina/contract";
import {
  CALLER_UNKNOWN,
  countByHealth,
  defaultEndpointRules,
  demotedRows,
  formatAddress,
  isAllFailing,
  listMachines,
  type MachineRow,
  rowOutOfServiceReason,
} from "@patina/endpoints";
import { explainCommand } from "@patina/health";
import { entryAgentOf, type Fleet } from "@patina/operator";
import { pc } from "../../colours.ts";
import { addFleetFlag } from "../../help/suggestions.ts";
import { type CommonOptions, loadFleetForReading } from "../../options/options.ts";
import { note, print, printJson, printText, renderTable } from "../../output.ts";
import { resolvePast } from "./history.ts";
import { resolvingAgent, type ResolvingAgent } from "./resolving-agent.ts";

interface ResolveFlags extends CommonOptions {
  readonly near?: string;
  readonly regions?: string;
  readonly maxAge?: string;
  readonly wait?: string;
  readonly live?: boolean;
  readonly at?: string;
  readonly watch?: boolean;
}

export async function resolveApp(app: string, options: ResolveFlags): Promise<void> {
  if (options.watch === true) return watchApp(app, options);
  if (options.at !== undefined) return resolvePast(app, options.at, options);
  const fleet = await loadFleetForReading(options);
  const { agent, kind } = await resolvingAgent(fleet, app, options.near);
  const placement = await agent.call(API.getPlacement, { path: { app }, query: placementQuery(options, kind) });
  print(options.output, placement, () => placementText(app, placement));

  warnOfFailingRegions(placement);
  const hasEndpoints = (placement.endpoints ?? []).length > 0;
  const lacksRegion = placement.missing.some(({ region }) => region === CALLER_UNKNOWN.region);
  if (lacksRegion) note(`${printable(app)} is local, so each region has its own endpoints. Add --near REGION.`);
  else if (options.output === "table") {
    if (placement.local === true && options.regions === undefined)
      note(`${printable(app)} is local, so only the machines in the caller's region can be endpoints.`);
    if (!hasEndpoints)
      note(`No endpoints were found. To see why, run \`${addFleetFlag(explainCommand(app), options)}\`.`);
  }
  // If a worker stands in for the routers, some regions may be unknown here, so a valid `--near` could look wrong.
  if (options.near !== undefined && kind !== "workers") noteUnknownRegion(fleet, options.near);
  if (placement.result === "absent") process.exitCode = EXIT.absent;
  if (placement.result === "unknown") process.exitCode = EXIT.unreachable;
}

function placementQuery(options: ResolveFlags, answeredBy: ResolvingAgent["kind"]): Record<string, string> {
  const query: Record<string, string> = {};
  // A worker looks only in its own region unless it is asked to look everywhere.
  if (answeredBy !== "routers") query["everywhere"] = "true";
  if (options.near !== undefined) query["near"] = options.near;
  if (options.regions !== undefined) query["regions"] = options.regions;
  if (options.maxAge !== undefined) query["max_age"] = options.maxAge;
  if (options.wait !== undefined) query["wait"] = options.wait;
  if (options.live === true) query["require"] = "live";
  return query;
}

function warnOfFailingRegions({ regions }: PlacementDocument): void {
  for (const region of regions) {
    const health = countByHealth(listMachines([region], defaultEndpointRules));
    if (!isAllFailing(health)) continue;
    const text = `no machine is healthy in ${region.region}: ${health.failing} failing, ${health.silent} unreachable`;
    note(`${pc.yellow("warning")} ${text}`);
  }
}

function noteUnknownRegion(fleet: Fleet, near: string): void {
  const isCoordinates = near.includes(",");
  if (!isCoordinates && !(near in fleet.regions)) note(`there is no region ${near}, so --near had no effect`);
}

/**
 * Prints the app's endpoints after every change, starting once a region has reported its machines. If the connected
 * agent fails, the client switches to another agent.
 */
async function watchApp(app: string, { near, regions, ...options }: ResolveFlags): Promise<void> {
  urlOf(API.watchApp, { path: { app } }); // Throws if the name cannot be part of a URL.
  const fleet = await loadFleetForReading(options);
  const entryAgent = entryAgentOf(fleet);
  const { agent, agents } = await resolvingAgent(fleet, app, near);
  // A watch would wait for a list in silence.
  const { missing = [] } = await agent.call(API.getEndpoints, { path: { app }, query: { near, regions } });
  if (missing.some(({ region }) => region === CALLER_UNKNOWN.region))
    throw new AppError("bad-request", `${app} is local, so each region has its own endpoints`, {
      hint: "Add --near REGION or --regions LIST.",
    });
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

type PlacementDocument = Answer<typeof API.getPlacement>;
type PlacedRegion = PlacementDocument["regions"][number];

const INSTANCES_SHOWN = 8;

function placementText(app: string, { result, complete, local, regions, missing }: PlacementDocument): string {
  const name = `${printable(app)}${local ? " (local)" : ""}`;
  let text = `${name}: ${colouredResult(result)}${complete ? "" : pc.dim(" (incomplete)")}\n`;
  if (regions.length > 0)
    text += renderTable(["region", "class", "grade", "age", "source", "machines", "note"], regions.map(regionRow));
  const machines = regions.flatMap(machineRows);
  if (machines.length > 0) text += `\n${renderTable(["region", "machine", "state", "worker", "address"], machines)}`;
  for (const { region, reason } of missing) text += `${pc.yellow("missing")} ${region}: ${reason}\n`;
  return text;
}

function colouredResult(result: PlacementDocument["result"]): string {
  if (result === "found") return pc.green(result);
  return result === "absent" ? pc.yellow(result) : pc.red(result);
}

function regionRow(placed: PlacedRegion): unknown[] {
  const age = `${(placed.ageMs / 1000).toFixed(1)} s`;
  const remarks = [placed.contact, placed.note].filter(Boolean).join(": ");
  return [placed.region, placed.class, placed.grade, age, placed.source, placed.instances.length, remarks];
}

function machineRows(placed: PlacedRegion): unknown[][] {
  const { region, instances } = placed;
  // These machines get no traffic because their host's latest changes may be missing, and others can replace them.
  const unconfirmed = demotedRows(placed, defaultEndpointRules);
  const rows = instances.slice(0, INSTANCES_SHOWN).map((row) => {
    const noTrafficReason = unconfirmed.has(row) ? "unconfirmed" : rowOutOfServiceReason(placed, row);
    return [region, row["id"], row["state"], workerCell(row, noTrafficReason), row["address"]];
  });
  const omitted = instances.length - rows.length;
  if (omitted > 0) rows.push([region, `and ${omitted} more (-o json lists all)`, "", "", ""]);
  return rows;
}

/** The worker's name is followed by the reason, if any, why its machine gets no traffic, as in `iad-1 (drained)`. */
function workerCell({ worker }: MachineRow, reasonCode: string | undefined): unknown {
  if (reasonCode === undefined) return worker;
  const reason = reasonCode.replace("worker-", "").replace("-", " ");
  return `${typeof worker === "string" ? worker : ""} (${reason})`;
}
