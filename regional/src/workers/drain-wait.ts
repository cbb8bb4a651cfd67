/**
 * Waits for a drain to take effect, so that a host can be shut down without losing requests. It polls the region's
 * other agents until they have the drain's record, and the routers until their endpoint lists no longer contain the
 * drained machines. Agents that cannot be asked, or are not done by the deadline, are reported in the result. The drain
 * routes call it when a request has `wait_ms`.
 */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api";
import { appNameProblem, asAppError, isUpFor } from "@patina/base";
import { API, urlOf } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { type Endpoint, WHOLE_REGION } from "@patina/endpoints";
import { GLOBAL_CLUSTER, hasAppliedDrain, mapLimited } from "@patina/operator";
import { monotonicMs } from "@patina/system";

export interface DrainProgress {
  /** The URLs of the agents that are still listing drained machines. */
  readonly listing: readonly string[];
  /** An error message for each agent whose check failed. */
  readonly unasked: readonly string[];
  /** No router could be asked. */
  readonly unconfirmed?: true;
  /**
   * The members that count as dead, and so are not polled. They may be running behind a partition, where the client can
   * still reach them. The client can request `path` at each of the `apis` to see whether they know of the drain.
   */
  readonly silent: { readonly apis: readonly string[]; readonly path: string };
}

export interface DrainWait {
  readonly daemon: Daemon;
  readonly routers: readonly string[];
  /** The drained worker's name, or `WHOLE_REGION`. */
  readonly worker: string;
  readonly apps: readonly string[];
  readonly withinMs: number;
  readonly signal: AbortSignal;
}

const TIMEOUT_MS = 3000;
const POLL_EVERY_MS = 100;
const ROUTER_RETRY_AFTER_MS = 1000;
/** The most retries if no router responds. Routers that are down must not delay a shutdown for long. */
const ROUTER_RETRIES_MAX = 2;
/**
 * The most apps that are checked at the routers. A router receives all apps' changes together, over one connection.
 * Once the sampled apps show the drain, the other apps are therefore assumed to show it too.
 */
const APPS_MAX = 200;

/** A test of whether the agent at `api` is still listing drained machines. */
interface DrainCheck {
  readonly api: string;
  /** The agent's cluster, unless it is this region. */
  readonly cluster?: string;
  readonly isListing: (client: PatinaClient) => Promise<boolean>;
}

export async function untilDrained(wait: DrainWait): Promise<DrainProgress> {
  const deadlineMs = monotonicMs() + wait.withinMs;
  const errorsByAgent = new Map<string, string>();
  const routerChecks = checksOfRouters(wait);
  const haveAllRoutersFailed = (): boolean =>
    routerChecks.length > 0 && wait.routers.every((api) => errorsByAgent.has(api));
  let pending = [...checksOfMembers(wait), ...routerChecks];
  let routerRetries = 0;
  for (;;) {
    // A check leaves `pending` when its agent has applied the drain, or when a request to that agent fails.
    const stillPending = await mapLimited(pending, (check) => runCheck(check, deadlineMs, errorsByAgent));
    pending = pending.filter((_, at) => stillPending[at]);
    if (pending.length === 0 && haveAllRoutersFailed() && mayRetryRouters(routerRetries, deadlineMs)) {
      // No router has confirmed the drain, and only routers know what other regions are listing. The routers may just
      // have been busy, so forget their errors, and start their checks again.
      routerRetries++;
      await delay(ROUTER_RETRY_AFTER_MS);
      for (const api of wait.routers) errorsByAgent.delete(api);
      pending = routerChecks;
    }
    if (pending.length === 0 || monotonicMs() > deadlineMs || wait.signal.aborted) break;
    await delay(POLL_EVERY_MS);
  }
  const listing = [...new Set(pending.map(({ api }) => api))];
  const progress = { listing, unasked: [...errorsByAgent.values()], silent: deadMembers(wait) };
  return haveAllRoutersFailed() ? { ...progress, unconfirmed: true } : progress;
}

/** Returns whether the check is still pending. After one failed request, all checks of that agent are given up. */
async function runCheck(check: DrainCheck, deadlineMs: number, errorsByAgent: Map<string, string>): Promise<boolean> {
  const { api, cluster, isListing } = check;
  if (errorsByAgent.has(api)) return false;
  if (monotonicMs() > deadlineMs) return true;
  return isListing(new PatinaClient(api, { timeoutMs: TIMEOUT_MS, cluster })).catch((thrown: unknown) => {
    errorsByAgent.set(api, asAppError(thrown).message);
    return false;
  });
}

function mayRetryRouters(retries: number, deadlineMs: number): boolean {
  const hasTime = monotonicMs() + ROUTER_RETRY_AFTER_MS + TIMEOUT_MS < deadlineMs;
  return hasTime && retries < ROUTER_RETRIES_MAX;
}

function deadMembers({ daemon, worker }: DrainWait): DrainProgress["silent"] {
  const { members } = daemon.database;
  const dead = daemon.members().filter(({ state, nodeId }) => state === "dead" && !members.isNodeEvicted(nodeId));
  return { apis: dead.map(({ meta }) => meta.api), path: drainStatePath(worker) };
}

function drainStatePath(worker: string): string {
  return worker === WHOLE_REGION ? API.getRegion.path : urlOf(API.getWorker, { path: { name: worker } });
}

/**
 * Returns a check for each running member. The check looks only for the drain's record, because a member's endpoint
 * lists immediately reflect its database, or that of the agent from which it borrows.
 */
function checksOfMembers({ daemon, worker }: DrainWait): DrainCheck[] {
  const path = drainStatePath(worker);
  const isListing = async (client: PatinaClient): Promise<boolean> => !(await hasAppliedDrain(client, path));
  const running = daemon.members().filter(({ state }) => isUpFor("presence", state));
  return running.map(({ meta }) => ({ api: meta.api, isListing }));
}

/** Returns a check for each pair of router and app, which looks for drained machines in the app's endpoint list. */
function checksOfRouters({ daemon, routers, worker, apps }: DrainWait): DrainCheck[] {
  const region = daemon.database.cluster.name;
  const isDrained = (it: Endpoint): boolean =>
    it.region === region && (worker === WHOLE_REGION || it.worker === worker);
  // An app with an invalid name is never sent to the routers.
  const appsKnownToRouters = apps.filter((app) => appNameProblem(app) === undefined);
  return appsKnownToRouters.slice(0, APPS_MAX).flatMap((app) => {
    const isListing = async (client: PatinaClient): Promise<boolean> => {
      // Without `near`, a router would list no endpoints of a local app, which would look like a finished drain.
      const { endpoints = [] } = await client.call(API.getEndpoints, { path: { app }, query: { near: region } });
      return endpoints.some(isDrained);
    };
    return routers.map((api) => ({ api, cluster: GLOBAL_CLUSTER, isListing }));
  });
}
