/**
 * Implements `patina apps resolve APP`, which looks up an app's placement: the regions in which it runs, and its
 * machines there. `--watch` keeps printing the endpoints as they change, and `--at` reads the app's history instead.
 * The exit status tells an app that exists nowhere (`absent`) from one that may be in an unreachable region
 * (`unknown`).
 */
import { authorizedFetch } from "@patina/api/client";
import { AppError, type ErrorCode, EXIT } from "@patina/base";
import { connect, PatinaError } from "@patina/client";
import { API, urlOf } from "@patina/contract";
import { defaultEndpointRules, formatAddress, countByHealth, isAllFailing, listMachines } from "@patina/endpoints";
import { explainCommand } from "@patina/health";
import { entryAgentOf, type Fleet } from "@patina/operator";
import { pc } from "../colours.js";
import { note, print, printJson, printText } from "../output.js";
import { type PlacementDocument, placementText } from "./apps-placement-text.js";
import { resolvePast } from "./history.js";
import { type CommonOptions, loadFleetForReading } from "./options.js";
import { resolvingAgent, type ResolvingAgent } from "./resolving-agent.js";
import { addFleetFlag } from "./suggestions.js";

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
  // `kind` says who answers the lookup:
  // - "routers": a router, which is the normal case.
  // - "standalone": a worker of a fleet that has one region and no routers.
  // - "workers": a worker that stands in for unreachable routers.
  const { agent, kind } = await resolvingAgent(fleet, app, options.near);
  const placement = await agent.call(API.getPlacement, { path: { app }, query: placementQuery(options, kind) });
  print(options.output, placement, () => placementText(app, placement));

  warnOfFailingRegions(placement);
  const hasEndpoints = (placement.endpoints ?? []).length > 0;
  if (options.output === "table" && !hasEndpoints)
    note(`No endpoints were found. To see why, run \`${addFleetFlag(explainCommand(app), options)}\`.`);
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
    const text = `no machine passes its checks in ${region.region}: ${health.failing} failing, ${health.silent} unreachable`;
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
export async function watchApp(app: string, { near, regions, ...options }: ResolveFlags): Promise<void> {
  urlOf(API.watchApp, { path: { app } }); // Throws if the name cannot be part of a URL.
  const fleet = await loadFleetForReading(options);
  // `entryAgent` is set if the command uses a tunnel or a local socket, and is then the only reachable agent.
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
