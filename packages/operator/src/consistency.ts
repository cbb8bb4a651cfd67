/**
 * Checks whether a running fleet is consistent, for `patina verify`, `patina dev` and `patina tour`. All agents of a
 * cluster must have the same digest, which is the sum of the hashes of all their rows. The routers' index must also
 * list exactly the apps that each region has.
 */
import { PatinaClient } from "@patina/api/client";
import { type Answer, API } from "@patina/contract";
import type { Fleet, FleetAgent } from "./fleet-file.js";
import { persistentFindings } from "./repeated-check.js";

const LIST_WITHIN_MS = 60_000;

export interface AgentDigest {
  readonly agent: string;
  readonly cluster: string;
  /** Undefined if the agent did not answer. */
  readonly digest: string | undefined;
  /** The number of transactions that the agent knows to be missing. */
  readonly gaps: number;
  /** The number of replicated changes that the agent could not apply. */
  readonly quarantined: number;
}

export async function digestsOf(cluster: string, agents: readonly FleetAgent[]): Promise<AgentDigest[]> {
  return Promise.all(
    agents.map(async ({ name, api }) => {
      const client = new PatinaClient(api, { timeoutMs: 3000 });
      const report = await client.call(API.getDigest).catch(() => undefined);
      const { gaps = 0, quarantined = 0 } = report ?? {};
      return { agent: name, cluster, digest: report?.digest, gaps, quarantined };
    }),
  );
}

/** Whether all agents have responded, and have the same digest. */
export function isEqual(digests: readonly AgentDigest[]): boolean {
  const [first] = digests;
  return first?.digest !== undefined && digests.every(({ digest }) => digest === first.digest);
}

export interface IndexCheck {
  readonly apps: number;
  /** Regions that answered. Nothing is reported about the others. */
  readonly answered: readonly string[];
  /** The `app@region:class` entries that the index has, but the region does not. */
  readonly ghosts: readonly string[];
  /** The entries that a region has, but the index does not. */
  readonly missing: readonly string[];
}

/** Compares a router's map with each region's own list of apps. Regions that do not answer are left out. */
export async function checkIndex(fleet: Fleet, router: PatinaClient): Promise<IndexCheck> {
  const regionEntries = new Set<string>();
  const answered = new Set<string>();
  for (const [region, agents] of Object.entries(fleet.regions)) {
    // Use the first of the region's agents that responds.
    for (const { api } of agents) {
      const client = new PatinaClient(api, { timeoutMs: 3000 });
      // A quick liveness probe skips unreachable agents, so that the list of a large region can have a long timeout.
      const document = await client
        .call(API.getLiveness)
        .then(async () => client.call(API.listRegionApps, { timeoutMs: LIST_WITHIN_MS }))
        .catch(() => undefined);
      if (document === undefined) continue;
      answered.add(region);
      for (const { app, class: cls } of document.apps) regionEntries.add(`${app}@${region}:${cls}`);
      break;
    }
  }
  const index = new Set<string>();
  let apps = 0;
  for (let after: string | null = ""; after !== null;) {
    const page: Answer<typeof API.listIndexedApps> = await router.call(API.listIndexedApps, { query: { after } });
    for (const { app, regions } of page.apps) {
      apps++;
      for (const { region, class: cls } of regions) if (answered.has(region)) index.add(`${app}@${region}:${cls}`);
    }
    after = page.next;
  }
  return {
    apps,
    answered: [...answered],
    ghosts: [...index].filter((entry) => !regionEntries.has(entry)),
    missing: [...regionEntries].filter((entry) => !index.has(entry)),
  };
}

/**
 * Returns the index errors that persist for `withinMs`. Shorter mismatches are normal, because changes take time to
 * arrive and regions delay removals on purpose.
 */
export async function persistentIndexErrors(fleet: Fleet, router: PatinaClient, withinMs: number): Promise<IndexCheck> {
  const check = (): Promise<IndexCheck> => checkIndex(fleet, router);
  return persistentFindings({ check, intersect: commonErrors, isCertain: isIndexCorrect }, withinMs);
}

export function isIndexCorrect({ ghosts, missing }: IndexCheck): boolean {
  return ghosts.length + missing.length === 0;
}

/** Keeps the earlier errors that still exist, or that could not be rechecked because their region did not respond. */
function commonErrors(before: IndexCheck, now: IndexCheck): IndexCheck {
  const stillWrong = (earlierEntries: readonly string[], currentEntries: readonly string[]): string[] => {
    const current = new Set(currentEntries);
    return earlierEntries.filter((entry) => current.has(entry) || !now.answered.includes(regionOfEntry(entry)));
  };
  return { ...now, ghosts: stillWrong(before.ghosts, now.ghosts), missing: stillWrong(before.missing, now.missing) };
}

/** Extracts the region from `app@region:class`. It searches from the end, because app names may contain `@` and `:`. */
export function regionOfEntry(entry: string): string {
  return entry.slice(entry.lastIndexOf("@") + 1, entry.lastIndexOf(":"));
}

const POLL_MS = 250;

/** Polls the condition. False if it was not met in time. */
export async function waitUntil(condition: () => Promise<boolean>, withinMs: number): Promise<boolean> {
  for (let waitedMs = 0; waitedMs <= withinMs; waitedMs += POLL_MS) {
    if (await condition()) return true;
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  return false;
}

/**
 * Waits until the digests of every cluster are equal and the index is correct. Returns the remaining difference if time runs
 * out.
 */
export async function waitUntilConsistent(
  fleet: Fleet,
  router: PatinaClient,
  withinMs: number,
): Promise<string | undefined> {
  let inconsistency: string | undefined = "never looked";
  await waitUntil(async () => (inconsistency = await inconsistencyOf(fleet, router)) === undefined, withinMs);
  return inconsistency;
}

async function inconsistencyOf(fleet: Fleet, router: PatinaClient): Promise<string | undefined> {
  for (const [cluster, agents] of [...Object.entries(fleet.regions), ["global", fleet.global] as const]) {
    const digests = await digestsOf(cluster, agents);
    if (!isEqual(digests)) return `${cluster}: the agents' digests differ`;
  }
  const index = await checkIndex(fleet, router);
  if (isIndexCorrect(index)) return undefined;
  const { ghosts, missing } = index;
  return `the index has ${ghosts.length} ghosts and lacks ${missing.length} rows, e.g. ${ghosts[0] ?? missing[0]}`;
}
