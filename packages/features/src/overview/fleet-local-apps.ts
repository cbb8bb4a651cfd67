/**
 * Remembers which apps are local in each region, so that their health can be judged there by itself. A region's own
 * record decides, because its workers answer its clients. This agent's record stands in until the region has sent one.
 */
import type { Daemon } from "@patina/daemon";
import { LocalApps } from "@patina/endpoints";
import type { AppPlace } from "@patina/health";
import { LRUCache } from "lru-cache";
import { REGIONS_MAX } from "./region-lists.ts";

export class FleetLocalApps {
  readonly #daemon: Daemon;
  readonly #byRegion = new LRUCache<string, LocalApps>({ max: REGIONS_MAX });

  constructor(daemon: Daemon) {
    this.#daemon = daemon;
  }

  /** Whether any cluster is known to have a local app. */
  get isAnyDeclared(): boolean {
    const records = [this.#daemon.database.orders.localApps, ...this.#byRegion.values()];
    return records.some((it) => (it?.patterns.length ?? 0) > 0);
  }

  remember(region: string, patterns: readonly string[]): void {
    this.#byRegion.set(region, new LocalApps(patterns));
  }

  /** Returns the field that marks an app's place as local, or no field. */
  markOf(app: string, region: string): Pick<AppPlace, "local"> {
    const record = this.#byRegion.peek(region) ?? this.#daemon.database.orders.localApps;
    return record?.has(app) === true ? { local: true } : {};
  }
}
