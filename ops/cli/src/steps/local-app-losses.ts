/**
 * Finds the local apps that a region would lack after `patina region split` or `patina move`, and makes the command stop
 * until the operator confirms that. A lookup of a local app never leaves the caller's region, so moving a region's last
 * machine of `db` away leaves its clients without a database, although `db` keeps running.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError, appNameProblem, printable } from "@patina/base";
import { API } from "@patina/contract";
import { type Endpoint, LocalApps } from "@patina/endpoints";
import { localAppsCommand } from "@patina/health";
import { findRegionAgent, findRouter, type Fleet, isUnreachable, mapLimited } from "@patina/operator";
import type { DestructiveFlags } from "../operations/destructive.ts";

export const LOSING_LOCAL_APPS = "continue even if a region would lack a local app";
/** Listing can be slow, because a region may have a million apps. */
const LIST_TIMEOUT_MS = 60_000;

/** Reads the record of the agent's cluster. */
export async function localAppsAt(agent: PatinaClient): Promise<LocalApps> {
  return new LocalApps((await agent.call(API.getLocalApps)).patterns);
}

/** A failed preview must not prevent a drain. Without the record, each lookup still says whether its app is local. */
export async function localAppsForPreview(agent: PatinaClient): Promise<LocalApps> {
  return localAppsAt(agent).catch(() => new LocalApps());
}

export interface Departure {
  readonly region: string;
  /** An agent of that region. */
  readonly agent: PatinaClient;
  /** The local apps that have departing machines. */
  readonly apps: readonly string[];
  readonly isLeaving: (endpoint: Endpoint) => boolean;
}

/** Describes each app that would have no healthy machine left in the region. */
export async function lossesOfDeparture({ region, agent, apps, isLeaving }: Departure): Promise<string[]> {
  const validApps = apps.filter((app) => appNameProblem(app) === undefined).sort();
  const losses = await mapLimited(validApps, async (app) => {
    const { endpoints } = await agent.call(API.getEndpoints, { path: { app }, query: { regions: region } });
    if (endpoints?.some((it) => it.health === "passing" && !isLeaving(it)) === true) return [];
    return `${region} ${endpoints === undefined ? "may" : "would"} be left without a healthy machine of the local app ${printable(app)}`;
  });
  return losses.flat();
}

interface Transfer {
  readonly fleet: Fleet;
  readonly from: string;
  readonly to: string;
  /** An agent of the old region. */
  readonly source: PatinaClient;
  readonly workers: readonly string[];
}

/**
 * Describes what both regions would lack after a split. The clients on the transferred workers lose the local apps that
 * stay behind. Once the workers have joined, that has already happened, so only the old region is checked.
 */
export async function lossesOfSplit(transfer: Transfer, stage: "preparing" | "joined"): Promise<string[]> {
  const { from, source, workers } = transfer;
  const localApps = await localAppsAt(source);
  if (localApps.patterns.length === 0) return [];
  const reports = await mapLimited(workers, async (name) =>
    source.call(API.getWorker, { path: { name }, query: { apps: true } }),
  );
  const leaving = [...new Set(reports.flatMap((it) => it.apps ?? []))].filter((app) => localApps.has(app));
  const isLeaving = ({ worker = "" }: Endpoint): boolean => workers.includes(worker);
  const inOldRegion = await lossesOfDeparture({ region: from, agent: source, apps: leaving, isLeaving });
  if (stage === "joined") return inOldRegion;
  const staying = (await servingApps(source)).filter((app) => localApps.has(app) && !leaving.includes(app));
  return [...inOldRegion, ...(await lossesInNewRegion(transfer, localApps, staying))];
}

async function lossesInNewRegion(
  { fleet, from, to }: Transfer,
  localApps: LocalApps,
  staying: readonly string[],
): Promise<string[]> {
  const hasAgents = (fleet.regions[to] ?? []).length > 0;
  const destination = hasAgents ? await findRegionAgent(fleet, to).catch(ignoreUnreachable) : undefined;
  const present = new Set(destination === undefined ? [] : await servingApps(destination));
  const verb = hasAgents && destination === undefined ? "does not answer, and may" : "would";
  const absent = staying.filter((app) => !present.has(app));
  const losses = absent.map(
    (app) => `${to} ${verb} have no machine of the local app ${printable(app)}, which stays in ${from}`,
  );

  // A region that has not started yet will copy the routers' record.
  const recordHolder = destination ?? (await findRouter(fleet).catch(ignoreUnreachable));
  if (recordHolder === undefined) return [...losses, `no router answers, so ${to} may not learn which apps are local`];
  const { patterns } = await localAppsAt(recordHolder);
  const missing = localApps.patterns.filter((it) => !patterns.includes(it));
  if (missing.length === 0) return losses;
  return [
    ...losses,
    `${to} would not treat ${missing.join(", ")} as local, unless you first run \`${localAppsCommand("add", missing)}\``,
  ];
}

function ignoreUnreachable(thrown: unknown): undefined {
  if (!isUnreachable(thrown)) throw thrown;
}

async function servingApps(agent: PatinaClient): Promise<string[]> {
  const { apps } = await agent.call(API.listRegionApps, { timeoutMs: LIST_TIMEOUT_MS });
  return apps.filter((it) => it.class === "serving").map(({ app }) => app);
}

/**
 * Throws unless the operator has passed `--yes` or `--dry-run`. A countdown would not do, because a script would skip it
 * and cut clients off from their database.
 */
export function assertLossesConfirmed(losses: readonly string[], { yes, dryRun }: DestructiveFlags): void {
  if (losses.length === 0 || yes === true || dryRun === true) return;
  throw new AppError("bad-request", losses.join("; "), {
    hint: "Nothing was changed. A local app's lookups never leave the caller's region, so give each region its own machine first, or add --yes to continue anyway.",
  });
}
