/** Waits until a drain has reached the other agents of this region, and the lists of all routers. */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api";
import { appNameProblem, asAppError } from "@patina/base";
import { API, urlOf } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { type Endpoint, WHOLE_REGION } from "@patina/endpoints";
import { mapLimited } from "@patina/operator";
import { monotonicMs } from "@patina/system";

export interface DrainProgress {
  /** Agents that still list machines. */
  readonly listing: readonly string[];
  /** Agents that cannot be asked, each with the reason. */
  readonly unasked: readonly string[];
  /** No router could be asked. */
  readonly unconfirmed?: true;
  /** Members that count as dead. They may run behind a cut, where the caller may reach them. `path` tells whether they have the order. */
  readonly silent: { readonly apis: readonly string[]; readonly path: string };
}

export interface DrainWait {
  readonly daemon: Daemon;
  readonly routers: readonly string[];
  /** A name, or `WHOLE_REGION`. */
  readonly worker: string;
  readonly apps: readonly string[];
  readonly withinMs: number;
  readonly signal: AbortSignal;
}

const TIMEOUT_MS = 3000;
const LOOK_EVERY_MS = 100;
const ASK_AGAIN_AFTER_MS = 1000;
/** Routers that are down must not hold up a shutdown for long. */
const ASKED_AGAIN_MAX = 2;
/** Routers are asked for so many apps. One link carries the changes of all apps, so the others arrive with them. */
const APPS_MAX = 200;

interface Question {
  readonly api: string;
  readonly isListing: (client: PatinaClient) => Promise<boolean>;
}

export async function untilDrained(wait: DrainWait): Promise<DrainProgress> {
  const deadlineMs = monotonicMs() + wait.withinMs;
  const unasked = new Map<string, string>();
  const toRouters = ofRouters(wait);
  const isUnconfirmed = (): boolean => toRouters.length > 0 && wait.routers.every((api) => unasked.has(api));
  let open = [...ofMembers(wait), ...toRouters];
  const isOpen = async ({ api, isListing }: Question): Promise<boolean> => {
    if (unasked.has(api)) return false;
    if (monotonicMs() > deadlineMs) return true;
    return isListing(new PatinaClient(api, { timeoutMs: TIMEOUT_MS })).catch((thrown: unknown) => {
      unasked.set(api, asAppError(thrown).message);
      return false;
    });
  };
  for (let askedAgain = 0; ;) {
    const answers = await mapLimited(open, isOpen);
    open = open.filter((_, at) => answers[at]);
    // Busy routers may all miss one question. Without any router's word, nothing is known about the other regions' lists.
    const hasTime = monotonicMs() + ASK_AGAIN_AFTER_MS + TIMEOUT_MS < deadlineMs;
    if (open.length === 0 && isUnconfirmed() && hasTime && askedAgain++ < ASKED_AGAIN_MAX) {
      await delay(ASK_AGAIN_AFTER_MS);
      for (const api of wait.routers) unasked.delete(api);
      open = toRouters;
    }
    if (open.length === 0 || monotonicMs() > deadlineMs || wait.signal.aborted) break;
    await delay(LOOK_EVERY_MS);
  }
  const { store } = wait.daemon;
  const dead = wait.daemon
    .members()
    .filter(({ state, nodeId }) => state === "dead" && !store.members.isNodeEvicted(nodeId));
  const silent = { apis: dead.map(({ meta }) => meta.api), path: pathOf(wait.worker) };
  const listing = [...new Set(open.map(({ api }) => api))];
  return { listing, unasked: [...unasked.values()], silent, ...(isUnconfirmed() && { unconfirmed: true }) };
}

function pathOf(worker: string): string {
  return worker === WHOLE_REGION ? API.getRegion.path : urlOf(API.getWorker, { path: { name: worker } });
}

/** An agent's own lists follow its database at once, so its copy of the order is enough. */
function ofMembers({ daemon, worker }: DrainWait): Question[] {
  const path = pathOf(worker);
  const isListing = async (client: PatinaClient): Promise<boolean> =>
    (await client.request<{ drained?: boolean }>(path, { accept: [404] })).drained !== true;
  const running = daemon.members().filter(({ state }) => state === "alive" || state === "suspect");
  return running.map(({ meta }) => ({ api: meta.api, isListing }));
}

function ofRouters({ daemon, routers, worker, apps }: DrainWait): Question[] {
  const region = daemon.store.cluster.name;
  const isDrained = (it: Endpoint): boolean =>
    it.region === region && (worker === WHOLE_REGION || it.worker === worker);
  const published = apps.filter((app) => appNameProblem(app) === undefined);
  return published.slice(0, APPS_MAX).flatMap((app) => {
    const isListing = async (client: PatinaClient): Promise<boolean> => {
      const { endpoints = [] } = await client.call(API.getEndpoints, { path: { app } });
      return endpoints.some(isDrained);
    };
    return routers.map((api) => ({ api, isListing }));
  });
}
