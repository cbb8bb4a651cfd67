/**
 * The parts of a restore that talk to the routers, the servers of the global index of which regions run each app.
 * Beforehand, the command asks them whether the region is really down. Afterwards, it waits until they serve the
 * restored data, so that lookups from other regions work when the command returns.
 */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import {
  checkIndex,
  findRouter,
  type Fleet,
  type FleetAgent,
  GLOBAL_CLUSTER,
  isIndexCorrect,
  isUnreachable,
  mapLimited,
} from "@patina/operator";
import { systemNow } from "@patina/system";
import type { OvertakingWatch } from "./overtaken.ts";
import type { RestorePlan } from "./request.ts";

export interface KnownRegion {
  readonly region: string;
  /** A number that each restore of the region increases. */
  readonly generation: number;
  readonly heartbeatMs: number;
  /** `open` while the router cannot reach any agent of the region. */
  readonly circuit?: string;
}

const ANSWER_WITHIN_MS = 5000;
/** How long to wait for the routers. This covers several heartbeats of a region. */
const FOLLOWED_WITHIN_MS = 60_000;
const POLL_MS = 100;
/** Each poll of a restored index lists all apps. */
const INDEX_POLL_MS = 500;

export async function regionsAt(router: PatinaClient): Promise<readonly KnownRegion[]> {
  return (await router.call(API.listRegions)).regions;
}

/**
 * Whether a router can query the region, or undefined if no router responds. The region may be running even though a
 * tunnel, a firewall or an outdated host list hides its agents from the operator.
 */
export async function isReachableFromRouter(fleet: Fleet, region: string): Promise<boolean | undefined> {
  let router: PatinaClient | undefined;
  try {
    router = await findRouter(fleet);
    const path = `/v1/queries?scope=region:${region}&timeout=${ANSWER_WITHIN_MS / 1000}`;
    for await (const event of router.events(path, { method: "POST", body: "SELECT 1" })) {
      if ("row" in event) return true;
    }
  } catch (thrown) {
    if (!(thrown instanceof AppError)) throw thrown; // A restore must work without the global tier.
  }
  return router === undefined ? undefined : false;
}

/**
 * Waits for the routers, and returns the names of running routers that did not catch up in time. That is not an error,
 * because a region works without them.
 */
export async function waitForRouters(fleet: Fleet, plan: RestorePlan, watch: OvertakingWatch): Promise<string[]> {
  const deadlineMs = systemNow().monotonicMs + FOLLOWED_WITHIN_MS;
  const pollMs = plan.cluster === GLOBAL_CLUSTER ? INDEX_POLL_MS : POLL_MS;
  for (let behind: readonly FleetAgent[] = fleet.global; ; await delay(pollMs)) {
    await watch.poll();
    const stillBehind = await mapLimited(behind, async (router) =>
      (await isBehind(router, fleet, plan)) ? [router] : [],
    );
    behind = stillBehind.flat();
    if (behind.length === 0 || systemNow().monotonicMs > deadlineMs) return behind.map(({ name }) => name);
  }
}

async function isBehind({ api }: FleetAgent, fleet: Fleet, { cluster, generation }: RestorePlan): Promise<boolean> {
  const router = new PatinaClient(api, { timeoutMs: ANSWER_WITHIN_MS });
  try {
    // If the global index itself was restored, the router has caught up once its index matches the regions' apps.
    if (cluster === GLOBAL_CLUSTER) return !isIndexCorrect(await checkIndex(fleet, router));
    const known = (await regionsAt(router)).find(({ region }) => region === cluster);
    return known === undefined || known.generation < generation || known.circuit === "open";
  } catch (thrown) {
    // An unreachable router is not waited for. After any other error, the router is asked again.
    return !isUnreachable(thrown);
  }
}
