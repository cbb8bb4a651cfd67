/**
 * Checks that the regions and the routers reach each other, for `patina verify`. A correct index does not show this: a
 * restored index can list exactly the right apps, while the routers still call a region's lost hosts.
 */
import { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import type { Fleet, FleetAgent } from "./fleet-file.ts";
import type { RegionAtRouter } from "./heartbeats.ts";
import { mapLimited } from "./map-limited.ts";
import { persistentFindings } from "./repeated-check.ts";

const TIMEOUT_MS = 3000;

/** A missing connection between a region and the routers. */
export interface Disconnection {
  readonly region: string;
  /** The router that reports one of the first two reasons, or the worker that reports one of the others. */
  readonly agent: string;
  readonly reason: "no-heartbeat" | "region-unreachable" | "no-router-known" | "routers-unreachable";
}

/** Asks one agent. Throws if it does not respond. */
type Check = () => Promise<Disconnection[]>;

/**
 * Returns the disconnections that last for `withinMs`. Agents that do not respond are left out, and so is a region
 * without any responding worker, because the comparison of replicas already reports them.
 */
export async function persistentDisconnections(fleet: Fleet, withinMs: number): Promise<Disconnection[]> {
  const workers = Object.entries(fleet.regions).flatMap(([region, agents]) =>
    agents.map((agent) => ({ region, check: async () => checkWorker(agent, region) })),
  );
  const ofWorkers = await mapLimited(workers, async ({ check }) => firstReport(check));
  const running = new Set(workers.filter((_, at) => ofWorkers[at] !== undefined).map(({ region }) => region));
  const ofRouters = await mapLimited(fleet.global, async (router) =>
    firstReport(async () => checkRouter(router, [...running])),
  );

  let reports = [...ofRouters, ...ofWorkers].flatMap((report) => report ?? []);
  const check = async (): Promise<Disconnection[]> => {
    reports = await mapLimited(reports, recheck);
    return reports.flatMap(({ found }) => found);
  };
  return persistentFindings({ check, intersect: (_, now) => now, isCertain: (found) => found.length === 0 }, withinMs);
}

/** What one agent has reported in every check so far. */
interface Report {
  readonly check: Check;
  readonly found: readonly Disconnection[];
}

async function firstReport(check: Check): Promise<Report | undefined> {
  const found = await check().catch(() => undefined);
  return found && { check, found };
}

/** A disconnection remains if its reason changes, or if the agent stops responding. */
async function recheck({ check, found }: Report): Promise<Report> {
  const now = found.length === 0 ? found : await check().catch(() => found);
  return { check, found: now.filter(({ region }) => found.some((it) => it.region === region)) };
}

/** Only one worker sends a region's heartbeats, so those say nothing about the other workers. */
async function checkWorker({ name: agent, api }: FleetAgent, region: string): Promise<Disconnection[]> {
  const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
  const [{ global: routers }, { findings = [] }] = await Promise.all([
    client.call(API.getFleet),
    client.call(API.getReadiness),
  ]);
  if (routers.length === 0) return [{ region, agent, reason: "no-router-known" }];
  const isCutOff = findings.some(({ name }) => name === "unreachable-routers");
  return isCutOff ? [{ region, agent, reason: "routers-unreachable" }] : [];
}

async function checkRouter({ name: agent, api }: FleetAgent, regions: readonly string[]): Promise<Disconnection[]> {
  const { regions: known } = await new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.listRegions);
  return regions.flatMap((region) => {
    const reason = reasonAtRouter(known.find((it) => it.region === region));
    return reason === undefined ? [] : { region, agent, reason };
  });
}

function reasonAtRouter(known: RegionAtRouter | undefined): Disconnection["reason"] | undefined {
  if (known?.grade !== "fresh") return "no-heartbeat";
  // A router that has just started has neither a failure nor a round-trip time.
  return known.circuit === "open" || known.rttMs === null ? "region-unreachable" : undefined;
}
