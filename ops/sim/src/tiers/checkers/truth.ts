/**
 * Knows which app is in which region and since when, from every running agent. No part of the tiers has this view. An app that
 * has been there long enough is settled: no router may call it absent, whatever else is down.
 */
import { appNameProblem } from "@patina/base";
import type { PlacementClass } from "@patina/placement";
import type { RegionSite } from "../region/region-site.ts";
import type { TierWorld } from "../world/tier-world.ts";

/** Until then a router may not know the app: freshness, an audit and a retry, each at its longest. */
export const SETTLED_AFTER_MS = 8000;

export class Truth {
  readonly #world: TierWorld;
  readonly #sinceMs = new Map<string, number>();

  constructor(world: TierWorld) {
    this.#world = world;
  }

  /** Looks at every region. Must be called often enough to notice every app that appears or disappears. */
  look(): void {
    const { regions, nowMs } = this.#world;
    for (const region of regions) {
      const apps = new Set(region.up.flatMap(({ detail }) => detail.apps()));
      const present = [...apps].filter((app) => isPresent(region, app));
      for (const app of present)
        if (!this.#sinceMs.has(`${region.name}/${app}`)) this.#sinceMs.set(`${region.name}/${app}`, nowMs);
      const here = new Set(present.map((app) => `${region.name}/${app}`));
      for (const key of [...this.#sinceMs.keys()]) {
        if (key.startsWith(`${region.name}/`) && !here.has(key)) this.#sinceMs.delete(key);
      }
    }
  }

  /** The regions in which the app is settled and still present. */
  settledIn(app: string): string[] {
    const { regions, nowMs } = this.#world;
    return regions
      .filter((region) => {
        const sinceMs = this.#sinceMs.get(`${region.name}/${app}`);
        return sinceMs !== undefined && nowMs - sinceMs >= SETTLED_AFTER_MS && isPresent(region, app);
      })
      .map(({ name }) => name);
  }

  /** After a fault of the index that no router can detect before its repair, no app counts as settled. */
  disturb(): void {
    for (const key of this.#sinceMs.keys()) this.#sinceMs.set(key, this.#world.nowMs);
  }

  /** The rows that the index should have for a region. Undefined while the region's agents differ. */
  summaryOf(region: RegionSite): ReadonlyMap<string, PlacementClass> | undefined {
    const [first, ...rest] = region.agents.map(({ detail }) => {
      return new Map(
        detail
          .apps()
          .filter((app) => appNameProblem(app) === undefined)
          .sort()
          .map((app) => [app, detail.classOf(app) ?? "standby"] as const),
      );
    });
    const text = textOf(first ?? new Map<string, PlacementClass>());
    return first !== undefined && rest.every((other) => textOf(other) === text) ? first : undefined;
  }
}

/** One line per app, so that equal summaries have equal texts. */
export function textOf(summary: ReadonlyMap<string, string>): string {
  return [...summary]
    .map(([app, cls]) => `${app} ${cls}`)
    .sort()
    .join("\n");
}

/** True if every running agent of the region has the app. */
function isPresent({ up }: RegionSite, app: string): boolean {
  return up.length > 0 && up.every((agent) => agent.classOf(app) !== undefined);
}
