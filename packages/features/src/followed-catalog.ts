/** Fills a catalog from one stream for each region, for the features that answer about all apps at once. */
import { setTimeout as delay } from "node:timers/promises";
import { AppError, asAppError } from "@patina/base";
import { Catalog, type CatalogLine, defaultCatalogLimits } from "@patina/catalog";
import type { Daemon } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import { systemNow } from "@patina/system";

export interface CatalogSource {
  readonly rules: EndpointRules;
  readonly keepMs: number;
  /** The regions to follow, the nearest first. */
  readonly regions: () => readonly string[];
  /** Opens a region's stream. Another attempt should choose another agent. */
  readonly open: (region: string, attempt: number, signal: AbortSignal) => AsyncIterable<CatalogLine>;
  /** Whether the index lists the app in this region. */
  readonly mayHave: (region: string, app: string) => boolean;
}

const POLL_EVERY_MS = 500;
/** An agent sends a line every two seconds. */
const SILENT_MAX_MS = 7000;
const RETRY_MIN_MS = 100;
const RETRY_MAX_MS = 2000;
/** A region that is too large would send all its machines again for nothing. */
const RETRY_TOO_MANY_MS = 60_000;
/** Agents of a region that are tried before the region counts as silent. */
const TRIES = 3;
const NAMED_MAX = 5;

export class FollowedCatalog {
  readonly catalog: Catalog;
  readonly source: CatalogSource;
  readonly #followed = new Map<string, AbortController>();

  /** Follows the regions until the agent stops. */
  constructor(daemon: Daemon, source: CatalogSource) {
    const { rules, keepMs } = source;
    this.source = source;
    this.catalog = new Catalog({ rules, keepMs, machinesMax: defaultCatalogLimits.machinesMax, now: systemNow });
    daemon.watchFault("partial-catalog", () => {
      const gaps = this.catalog.gaps().slice(0, NAMED_MAX);
      return gaps.length === 0 ? undefined : `answers for Prometheus and Consul's clients lack ${gaps.join(", ")}`;
    });
    const polling = setInterval(() => this.#pollRegions(), POLL_EVERY_MS);
    daemon.onStop(() => {
      clearInterval(polling);
      for (const following of this.#followed.values()) following.abort();
    });
    this.#pollRegions();
  }

  #pollRegions(): void {
    const regions = new Set(this.source.regions());
    for (const [region, following] of this.#followed) {
      if (regions.delete(region)) continue;
      following.abort();
      this.#followed.delete(region);
      this.catalog.removeRegion(region);
    }
    for (const region of regions) {
      const following = new AbortController();
      this.#followed.set(region, following);
      this.catalog.addRegion(region);
      void this.#follow(region, following.signal);
    }
  }

  async #follow(region: string, closed: AbortSignal): Promise<void> {
    for (let attempt = 0, failures = 0; !closed.aborted; attempt++) {
      const over = new AbortController();
      const end = (): void => over.abort(new Error("its agent is silent"));
      const silence = setTimeout(end, SILENT_MAX_MS);
      closed.addEventListener("abort", end);
      let error = new AppError("agent-unreachable", "its agent ended the stream");
      try {
        for await (const line of this.source.open(region, attempt, over.signal)) {
          silence.refresh();
          this.catalog.take(region, line);
          if (line.synced === true) failures = 0;
        }
      } catch (thrown) {
        error = asAppError(thrown);
      }
      clearTimeout(silence);
      closed.removeEventListener("abort", end);
      end();
      const isTooLarge = error.code === "too-many";
      if (!closed.aborted && (++failures >= TRIES || isTooLarge)) this.catalog.fail(region, error.message);
      const afterMs = isTooLarge ? RETRY_TOO_MANY_MS : Math.min(RETRY_MAX_MS, RETRY_MIN_MS * 2 ** (failures - 1));
      await delay(afterMs, undefined, { signal: closed }).catch(() => undefined); // A cancelled wait ends the loop.
    }
  }
}
