/**
 * Finds the agent that receives a machine in `patina move ID --to WORKER`. The worker may be in any region, so the
 * command first connects to all regions, and then looks for the name among their workers.
 */
import { isUntrusted } from "@patina/api/client";
import { AppError } from "@patina/base";
import { isUnreachable } from "./find-agent.ts";
import { connectToWorkerIfUp, openRegion, type RegionConnection } from "./move-regions.ts";
import type { MoveMachine } from "./move-request.ts";

const WORKERS_IN_HINT_MAX = 20;

/** Connects to each region of the fleet, and leaves out those that are unreachable. */
export async function openRegions({ fleet, say }: Pick<MoveMachine, "fleet" | "say">): Promise<RegionConnection[]> {
  const opened = Object.keys(fleet.regions).map(async (name) => {
    try {
      return [await openRegion(fleet, name)];
    } catch (thrown) {
      if (!isUnreachable(thrown)) throw thrown;
      if (isUntrusted(thrown))
        say(`region ${name} has a certificate from an unknown CA: check PATINA_IDENTITY or PATINA_CA`);
      say(`region ${name} does not answer, and is left out. When it is back, run \`patina move --settle\``);
      return [];
    }
  });
  return (await Promise.all(opened)).flat();
}

/** Returns the destination region, with a client for the agent of the worker `to`. Throws unless that agent is up. */
export function findDestination(
  regions: readonly RegionConnection[],
  { to, region, fleet }: MoveMachine,
): RegionConnection {
  const searched = region === undefined ? regions : regions.filter(({ name }) => name === region);
  const candidates = searched.filter(({ workers }) => workers.some(({ worker }) => worker === to));
  if (candidates.length > 1) {
    const names = candidates.map(({ name }) => name).join(" and ");
    throw new AppError("bad-request", `${names} have a worker ${to}`, { hint: "Add --region." });
  }
  const target = candidates[0] && connectToWorkerIfUp(candidates[0], to);
  if (target !== undefined) return target;
  if (candidates.length > 0)
    throw new AppError("agent-unreachable", `worker ${to} is down, so it cannot take a machine`);
  const unreachable = Object.keys(fleet.regions).filter((name) => !regions.some((it) => it.name === name));
  if (unreachable.length > 0) {
    throw new AppError("region-unreachable", `no region that answers has a worker ${to}`, {
      hint: `It may be in ${unreachable.join(" or ")}: see \`patina status\`.`,
    });
  }
  const workerNames = regions.flatMap(({ workers }) => workers.map(({ worker }) => worker));
  throw new AppError("row-absent", `no region has a worker ${to}`, { hint: describeWorkers(workerNames) });
}

function describeWorkers(names: readonly string[]): string {
  if (names.length === 0) return "No agent has named any worker: see `patina status`.";
  const more = names.length > WORKERS_IN_HINT_MAX ? ", …" : "";
  return `The workers are ${names.slice(0, WORKERS_IN_HINT_MAX).join(", ")}${more}.`;
}
