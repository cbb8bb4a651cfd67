/**
 * Finds out when the routers last heard from each region. One router cannot tell: if its disk is full, or it is cut off
 * from the other routers, every region looks silent to it.
 */
import { PatinaClient } from "@patina/api/client";
import { type Answer, API } from "@patina/contract";
import type { FleetAgent } from "./fleet-file.ts";
import { mapLimited } from "./map-limited.ts";

const TIMEOUT_MS = 3000;

export type RegionAtRouter = Answer<typeof API.listRegions>["regions"][number];

/** Describes each region as the router with its latest heartbeat does. Undefined if no router responds. */
export async function latestHeartbeats(
  routers: readonly FleetAgent[],
): Promise<ReadonlyMap<string, RegionAtRouter> | undefined> {
  const answers = await mapLimited(routers, async ({ api }) =>
    new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.listRegions).catch(() => undefined),
  );
  if (answers.every((answer) => answer === undefined)) return undefined;
  const oldestFirst = answers.flatMap((answer) => answer?.regions ?? []).sort((a, b) => b.ageMs - a.ageMs);
  return new Map(oldestFirst.map((it) => [it.region, it]));
}
