/**
 * Checks that the routers' index of which regions run each app matches the regions' own lists, for `patina verify`.
 * Both sides are turned into sets of entries such as `shop@iad:serving`. The last part is the app's class: `serving` if
 * the app has a started machine in that region, and otherwise `standby`.
 */
import { PatinaClient } from "@patina/api/client";
import { type Answer, API } from "@patina/contract";
import type { Fleet, FleetAgent } from "./fleet-file.ts";
import { persistentFindings } from "./repeated-check.ts";

const LIST_WITHIN_MS = 60_000;

export interface IndexCheck {
  readonly apps: number;
  /** Regions that answered. Nothing is reported about the others. */
  readonly answered: readonly string[];
  /** The `app@region:class` entries that the index has, but the region does not. */
  readonly ghosts: readonly string[];
  /** The entries that a region has, but the index does not. */
  readonly missing: readonly string[];
}

/** Compares a router's index with each region's own list of apps. Regions that do not answer are left out. */
export async function checkIndex(fleet: Fleet, router: PatinaClient): Promise<IndexCheck> {
  const regionEntries = new Set<string>();
  const answered = new Set<string>();
  for (const [region, agents] of Object.entries(fleet.regions)) {
    const list = await listRegionApps(agents);
    if (list === undefined) continue;
    answered.add(region);
    for (const { app, class: cls } of list.apps) regionEntries.add(`${app}@${region}:${cls}`);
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

/** Asks the first of a region's agents that responds. Returns undefined if none does. */
async function listRegionApps(agents: readonly FleetAgent[]): Promise<Answer<typeof API.listRegionApps> | undefined> {
  for (const { api } of agents) {
    const client = new PatinaClient(api, { timeoutMs: 3000 });
    // A quick liveness probe skips unreachable agents, so that the list of a large region can have a long timeout.
    const list = await client
      .call(API.getLiveness)
      .then(async () => client.call(API.listRegionApps, { timeoutMs: LIST_WITHIN_MS }))
      .catch(() => undefined);
    if (list !== undefined) return list;
  }
  return undefined;
}

/**
 * Returns the index errors that persist for `withinMs`. Shorter mismatches are normal, because changes take time to
 * arrive and regions delay removals on purpose.
 */
export async function persistentIndexErrors(fleet: Fleet, router: PatinaClient, withinMs: number): Promise<IndexCheck> {
  const check = (): Promise<IndexCheck> => checkIndex(fleet, router);
  // The check is repeated until the time is up, unless `isCertain` ends it early because no error remains.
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
