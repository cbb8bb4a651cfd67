/**
 * Reads the object store for the dashboard's checkpoint view. It lists the points in time to which a cluster can be
 * restored, and previews how much a restore would download. A base is a full checkpoint, and a delta holds the changes
 * since an earlier one. A proof records that a checkpoint has passed a test restore (a drill).
 */
import { AppError, must } from "@patina/base";
import {
  hasLeft,
  listCheckpoints,
  highestGenerationInUse,
  type ObjectStore,
  readChain,
  readProofs,
  readWaitingReason,
} from "@patina/checkpoint";
import { systemNow } from "@patina/system";
import type { RestorePoints, RestorePreview } from "../overview-documents.ts";

/** Two days produce 17,000 deltas. Listing only those whose ages differ by at least 2 % leaves a few hundred. */
const AGE_STEP = 1.02;

export class RestorePointReader {
  readonly #objects: ObjectStore | undefined;

  constructor(objects: ObjectStore | undefined) {
    this.#objects = objects;
  }

  async list(cluster: string): Promise<RestorePoints> {
    const objects = this.#open();
    const [entries, proofs, nowMs] = await Promise.all([
      listCheckpoints(objects, cluster),
      readProofs(objects, cluster),
      // A directory store finds out its time by writing a file. Fall back to this host's clock, because the list
      // matters most while the store is rejecting writes.
      objects.now().catch(() => systemNow().wallMs),
    ]);
    // Going from newest to oldest, keep every base, and each delta that is sufficiently older than the last point kept.
    let nextAgeMs = -Infinity;
    const points = entries.toReversed().flatMap(({ id, takenAtMs: atMs, generation, level }) => {
      if (level !== "base" && nowMs - atMs < nextAgeMs) return [];
      nextAgeMs = (nowMs - atMs) * AGE_STEP;
      return [{ id, atMs, generation, isBase: level === "base", isProved: proofs.has(id) }];
    });
    const drill = [...proofs.values()].at(-1);
    return {
      nowMs,
      total: entries.length,
      points: points.reverse(),
      lastDrill: drill === undefined ? null : { tookMs: drill.tookMs, bytes: drill.bytes },
    };
  }

  async preview(cluster: string, id: string): Promise<Omit<RestorePreview, "beyond">> {
    // A restore downloads a base and the deltas that lead from it to this checkpoint.
    const chain = await readChain(this.#open(), cluster, id);
    const sum = (field: "bytes" | "stored"): number =>
      chain.flatMap(({ content }) => content.chunks).reduce((total, chunk) => total + chunk[field], 0);
    return {
      checkpoint: must(chain.at(-1), "a checkpoint").id,
      checkpoints: chain.length,
      bytes: sum("bytes"),
      storedBytes: sum("stored"),
    };
  }

  /**
   * Returns why agents that have no data are waiting to start. They open no port, so they write the reason to the
   * store.
   */
  async startupWaitReason(cluster: string, nowMs: number): Promise<string | undefined> {
    const objects = this.#open();
    const generation = Math.max(1, await highestGenerationInUse(objects, cluster));
    return (await readWaitingReason(objects, cluster, { generation, nowMs }))?.reason;
  }

  /** Whether this store is also another cluster's. A cluster that has moved out leaves outdated checkpoints behind. */
  async isUsedBy(cluster: string): Promise<boolean> {
    const objects = this.#open();
    return (await objects.list(`v1/${cluster}/`, { most: 1 })).length > 0 && !(await hasLeft(objects, cluster));
  }

  #open(): ObjectStore {
    if (this.#objects !== undefined) return this.#objects;
    throw new AppError("checkpoint-unknown", "no object store for checkpoints is configured", {
      hint: "Set checkpoint.store in the agents' configuration.",
    });
  }
}
