/** A fleet of First steps on the real network, with apps whose lists show how each host is treated. */
import { API } from "@patina/contract";
import { Fleet, type FleetOptions, type Host, seconds, until } from "@patina/testkit";
import { listOf, listsAt, type Lookup, lookup, portOn, untilAll } from "./failover-lists.ts";
import { WITHIN_MS } from "./replicas.ts";

/** The workers of each app's machines. A fleet leaves out those that it does not have. */
const APPS = {
  web: ["iad-1", "iad-2", "iad-3"],
  /** Each machine has its worker's name as its tag. All other apps' machines have the same tag. */
  db: ["iad-1", "iad-2", "iad-3"],
  wide: ["iad-1", "iad-2", "iad-3", "fra-1"],
  heavy: ["iad-1", "iad-1", "iad-1", "iad-2"],
  only: ["iad-1"],
  peers: ["iad-2", "iad-3"],
  abroad: ["iad-2", "iad-3", "fra-1"],
} as const;

/** How soon the lists must follow a fault that takes more than a suspicion to judge. */
export const PROMISED_MS = 15_000;
/** Waits go on for longer than the promise, so that a failure tells a late list from one that stays wrong. */
export const PATIENCE_MS = 2 * PROMISED_MS;

export async function startSite(layout: FleetOptions): Promise<Fleet> {
  const settings = ({ xds }: Host) => ({ xds: { address: xds, anonymous: "read" } });
  const fleet = await Fleet.start({ ...layout, network: "real", settings });
  try {
    for (const host of fleet.workers) registerApps(host);
    await settle(fleet);
    return fleet;
  } catch (thrown) {
    await fleet.stop();
    throw thrown;
  }
}

function registerApps({ name: worker, registrar }: Host): void {
  for (const [name, workers] of Object.entries<readonly string[]>(APPS)) {
    const tags = [name === "db" ? worker : "v1"];
    for (const [n, it] of workers.entries())
      if (it === worker) registrar.add(`${name}-${n}`, { id: `${name}-${n}`, name, port: portOn(worker, n), tags });
  }
}

export function hasRouters(fleet: Fleet): boolean {
  return fleet.hosts("global").length > 0;
}

/** The worker in `fra` and the router on its host, if the fleet has them. */
export function farAgents(fleet: Fleet): Host[] {
  return fleet.hosts("fra").flatMap(({ agents }) => agents);
}

/** Ends all faults, and waits until every list is whole and no agent has a problem. */
export async function settle(fleet: Fleet): Promise<void> {
  await fleet.heal();
  for (const host of fleet.workers) host.thaw();
  await Promise.all(fleet.workers.map(async (host) => host.start()));
  const iad = fleet.hosts("iad");
  for (const host of fleet.hosts()) await untilAll(statesOf(fleet.peersOf(host), [host]), "alive");
  await fleet.untilEqual("iad", WITHIN_MS);
  for (const [app, workers] of Object.entries<readonly string[]>(APPS)) {
    const near = workers.flatMap((worker) => iad.filter(({ name }) => name === worker));
    await untilAll(listsAt(workers.includes("fra-1") ? iad : [...iad, ...farAgents(fleet)], app), listOf(near));
  }
  await untilAll(listsAt(fleet.hosts("fra"), "abroad"), "fra-1");
  let problems: readonly string[] = [];
  const isHealthy = async (): Promise<boolean> => {
    const reports = await Promise.all(fleet.hosts().map(async ({ client }) => client.call(API.getReadiness)));
    problems = reports.flatMap((it) => it.problems ?? []);
    return problems.length === 0;
  };
  await until(() => `no agent has a problem: ${problems.join("; ")}`, isHealthy, WITHIN_MS);
  // A worker that still lags behind a peer would borrow that peer's lists, which keep changing after the next fault.
  for (const host of iad)
    await until(`${host.name} is current`, async () => (await host.metric("patina_members_late")) === 0, WITHIN_MS);
}

/** What each observer's `/v1/members` says about each of these hosts, other than itself. */
export function statesOf(hosts: readonly Host[], observers: readonly Host[]): Lookup[] {
  return observers.flatMap((observer) =>
    hosts
      .filter((host) => host !== observer)
      .map(({ name, api }) =>
        lookup(`the member ${name} at ${observer.name}`, async () => {
          const members = await observer.members();
          return { text: members.find(({ meta }) => meta.api === api)?.state ?? "unknown" };
        }),
      ),
  );
}

/** Why each observer avoids the worker. The text is empty if it does not. */
export function avoidanceOf({ name }: Host, observers: readonly Host[]): Lookup[] {
  return observers.map((observer) =>
    lookup(`the worker ${name} at ${observer.name}`, async () => {
      const { avoided = "" } = await observer.client.request<{ avoided?: string }>(`/v1/workers/${name}`);
      return { text: avoided };
    }),
  );
}

/** The names of each host's findings, separated by spaces. */
export function findingsAt(hosts: readonly Host[]): Lookup[] {
  return hosts.map((host) =>
    lookup(`the findings at ${host.name}`, async () => {
      const { findings = [] } = await host.client.call(API.getReadiness);
      return { text: findings.map(({ name }) => name).join(" ") };
    }),
  );
}

/** Prints and returns the time since `startMs`. */
export function reportSince(startMs: number, what: string): number {
  const tookMs = performance.now() - startMs;
  console.log(`${what} after ${seconds(tookMs)}`);
  return tookMs;
}
