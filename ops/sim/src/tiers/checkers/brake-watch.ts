/** T9: a publisher that loses sight of its region may remove only a few rows from the index. */
import { testPublisherConfig } from "@patina/publisher";
import type { RegionAgent } from "../region/region-agent.ts";
import type { RegionSite } from "../region/region-site.ts";
import type { TierWorld } from "../world/tier-world.ts";

export class BrakeWatch {
  readonly #world: TierWorld;
  readonly #blind = new Map<RegionAgent, { readonly region: RegionSite; readonly apps: readonly string[] }>();

  constructor(world: TierWorld) {
    this.#world = world;
  }

  begin(region: RegionSite, agent: RegionAgent): void {
    const apps = agent.detail.apps().filter((app) => this.#isIndexed(app, region.name));
    this.#blind.set(agent, { region, apps });
  }

  end(agent: RegionAgent): void {
    this.#blind.delete(agent);
  }

  /** The index was lost, so its former rows are unknown. */
  forget(): void {
    this.#blind.clear();
  }

  check(): void {
    const { withdrawFloor, withdrawFractionMax } = testPublisherConfig.summary;
    for (const [agent, { region, apps }] of this.#blind) {
      const gone = apps.filter((app) => agent.detail.classOf(app) !== undefined && !this.#isIndexed(app, region.name));
      // The brake's window may restart once while the publisher is blind.
      const most = 2 * Math.max(withdrawFloor - 1, Math.floor(apps.length * withdrawFractionMax));
      if (gone.length > most) {
        this.#world.findings.violated(
          "T9",
          `${agent.nodeId} saw nothing, and ${gone.length} of ${apps.length} rows are gone`,
        );
      }
    }
  }

  #isIndexed(app: string, region: string): boolean {
    return this.#world.globals.agents.some(({ table }) => table.placements(app).some((row) => row.region === region));
  }
}
