/**
 * Serves what the dashboard shows from a region's object store: its checkpoints (backups), the preview of a restore,
 * and the reason why its agents are waiting to start. Checkpoints are read through the region's agents while they are
 * reachable, and otherwise from this agent's own object store, if the region shares it. All results are cached.
 */
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { systemNow } from "@patina/system";
import { LRUCache } from "lru-cache";
import type { RestorePoints, RestorePreview } from "../overview-documents.ts";
import { CachedRequest } from "./latest.ts";
import { KEPT_MAX, PATIENCE_MS, type RegionReports } from "./region-reports.ts";
import type { RestorePointReader } from "./restore-points.ts";

/** How long results from the object store are cached, because listing it costs money. */
const RESTORE_POINTS_EVERY_MS = 5000;
const WAITING_EVERY_MS = 15_000;
const OBJECT_STORE_CALL = { timeoutMs: 20_000 };
/** The cache key of a region's list of checkpoints, in place of one checkpoint's id. */
const WHOLE_LIST = "";

export class RegionBackups {
  readonly #regions: RegionReports;
  readonly #openOwnStore: () => Promise<RestorePointReader>;
  readonly #waitingReasons = new LRUCache<string, CachedRequest<string | undefined>>({ max: KEPT_MAX });
  readonly #storeResults = new LRUCache<string, Promise<object>>({ max: KEPT_MAX, ttl: RESTORE_POINTS_EVERY_MS });

  constructor(regions: RegionReports, openOwnStore: () => Promise<RestorePointReader>) {
    this.#regions = regions;
    this.#openOwnStore = openOwnStore;
  }

  /** If the region is down, which is when checkpoints matter most, this reads this agent's own object store. */
  async restorePoints(region: string): Promise<RestorePoints> {
    const listFromOwnStore = async (): Promise<RestorePoints> => (await this.#storeSharedWith(region)).list(region);
    return this.#cached(region, WHOLE_LIST, async () =>
      this.#regions
        .askIfReachable(region, async (client) => client.call(API.listRestorePoints, OBJECT_STORE_CALL))
        .then(async (found) => found ?? listFromOwnStore()),
    );
  }

  /**
   * Previews a restore to a checkpoint. `beyond` counts the rows written since, and is null if the region is down. The
   * sizes then come from this agent's object store.
   */
  async preview(region: string, id: string): Promise<RestorePreview> {
    return this.#cached(region, id, async () => {
      const options = { path: { id }, ...OBJECT_STORE_CALL };
      const [sizes, beyond] = await Promise.all([
        this.#regions.askIfReachable(region, async (client) => client.call(API.previewRestore, options)),
        this.#regions.askIfReachable(region, async (client) => client.call(API.countBeyondCheckpoint, options)),
      ]);
      const rowsWrittenSince = beyond?.rows ?? null;
      if (sizes) return { ...sizes, beyond: rowsWrittenSince };
      const ownStore = await this.#storeSharedWith(region);
      const sizesFromOwnStore = await ownStore.preview(region, id);
      return { ...sizesFromOwnStore, beyond: rowsWrittenSince };
    });
  }

  async #storeSharedWith(region: string): Promise<RestorePointReader> {
    const store = await this.#openOwnStore();
    if (await store.isUsedBy(region)) return store;
    throw new AppError(
      "region-unreachable",
      `${region} is not responding, and its checkpoints are not in this agent's store`,
      {
        hint: `Run \`patina checkpoint list --region ${region}\` on your workstation.`,
      },
    );
  }

  /** Shares a result from the object store between callers. `id` is a checkpoint's id, or `WHOLE_LIST`. */
  async #cached<T extends object>(region: string, id: string, make: () => Promise<T>): Promise<T> {
    this.#regions.assertExists(region);
    const key = `${region} ${id}`;
    const pendingResult = this.#storeResults.get(key) ?? make();
    this.#storeResults.set(key, pendingResult, { noUpdateTTL: true });
    return pendingResult as Promise<T>;
  }

  /**
   * Finds out why an unreachable region's agents are waiting to start. They write the reason to their store, which
   * may be this agent's too.
   */
  async waitingReason(region: string): Promise<string | undefined> {
    const read = async () => (await this.#openOwnStore()).startupWaitReason(region, systemNow().wallMs);
    const cachedReason = this.#waitingReasons.get(region) ?? new CachedRequest(read, WAITING_EVERY_MS);
    this.#waitingReasons.set(region, cachedReason);
    // This reads the store again if the interval has passed, and waits at most `PATIENCE_MS` for it.
    await cachedReason.refreshIfDue(PATIENCE_MS);
    // If the store is slow or failing, the previous result is shown for one more interval.
    const isRecent = cachedReason.ageMs < 2 * WAITING_EVERY_MS;
    return isRecent ? cachedReason.last?.value : undefined;
  }
}
