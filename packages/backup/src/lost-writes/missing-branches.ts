/**
 * Tracks the branches of the backup whose writes this agent lacks. A branch is a series of checkpoints, such as those
 * of a partitioned host, and is represented by its last checkpoint, the tip. Each branch has a status:
 *
 * - `awaited`: a member took the tip recently, and may still supply its writes.
 * - `growing`: its host counts as gone, but keeps taking checkpoints.
 * - `lost`: only a restore can bring the writes back.
 *
 * A branch is "idle" if its writes changed no row, for example because they only announced checkpoints. Idle branches
 * are dropped. The other tips, whatever their status, are saved in a local file (`awaited-file.ts`), so that a
 * restarted agent finds them again.
 */
import { tryReadManifest, type Manifest, tipsOf } from "@patina/checkpoint";
import { readAwaited, writeAwaited } from "./awaited-file.js";
import type { CheckpointScan } from "./checkpoint-scan.js";
import { heldBy, holdsWrites } from "./held-writes.js";
import { isIdleBranch } from "./idle-branch.js";
import { classifyMissingWrites, type MissingWritesStatus } from "./missing-writes.js";
import type { LostWritesWatchOptions } from "./watch-options.js";

/** The most branches to track. Those with the fewest versions are dropped first. */
const BRANCHES_MAX = 10;

export class MissingBranches {
  readonly #options: LostWritesWatchOptions;
  readonly #scan: Pick<CheckpointScan, "times">;
  #tips: readonly Manifest[] = [];
  /** The results of `findIdleBranches`, by the tip's id. */
  #activity = new Map<string, "idle" | "changed-rows">();

  constructor(options: LostWritesWatchOptions, scan: Pick<CheckpointScan, "times">) {
    this.#options = options;
    this.#scan = scan;
  }

  get tips(): readonly Manifest[] {
    return this.#tips;
  }

  /** Replaces the branches with those that these checkpoints form. */
  update(withMissingWrites: readonly Manifest[]): void {
    const tips = tipsOf(withMissingWrites).filter(({ id }) => this.#activity.get(id) !== "idle");
    this.#tips = tips.slice(0, BRANCHES_MAX);
  }

  /** This can take many requests, so it skips awaited branches, which are not reported anyway. */
  async findIdleBranches(): Promise<void> {
    const { objects, database } = this.#options;
    const unexamined = this.#tips.filter((tip) => !this.#activity.has(tip.id) && this.#statusOf(tip) !== "awaited");
    const idleIds = new Set([...this.#activity.keys()].filter((id) => this.#activity.get(id) === "idle"));
    for (const tip of unexamined) {
      const isIdle = await isIdleBranch(objects, tip, heldBy(database), idleIds);
      this.#activity.set(tip.id, isIdle ? "idle" : "changed-rows");
    }
    const latestResults = [...this.#activity].slice(-BRANCHES_MAX);
    this.#activity = new Map(latestResults);
  }

  /**
   * Returns the tips with this status whose writes are still missing. A lost or growing branch counts only once it is
   * known to have changed rows.
   */
  withStatus(status: MissingWritesStatus): Manifest[] {
    return this.#tips.filter((tip) => {
      if (status !== "awaited" && this.#activity.get(tip.id) !== "changed-rows") return false;
      return this.#statusOf(tip) === status && !holdsWrites(this.#options.database, tip);
    });
  }

  async saveTips(): Promise<void> {
    const ids = this.#tips.map(({ id }) => id);
    await writeAwaited(this.#options.nodeDir, ids);
  }

  /** Leaves out tips that are unreadable, or that date from before an operator's restore (another generation). */
  async readSavedTips(): Promise<Manifest[]> {
    const { objects, database, nodeDir } = this.#options;
    const ids = readAwaited(nodeDir).slice(0, BRANCHES_MAX);
    const manifests = await Promise.all(ids.map(async (id) => tryReadManifest(objects, database.cluster.name, id)));
    return manifests.flatMap((manifest) => (manifest?.generation === database.cluster.generation ? manifest : []));
  }

  #statusOf({ by, takenAtMs }: Manifest): MissingWritesStatus {
    const { database, self } = this.#options;
    const { firstMs: firstScanMs, lastMs: latestScanMs } = this.#scan.times;
    // Find out since when the process that took the tip counts as gone. If it ran on this host, it was a previous
    // process, which had exited by the time that this one first scanned the backup. Another node is gone once evicted.
    const takerEndedAtMs = by.node === self ? firstScanMs : database.members.evictedAtMs(by.node);
    return classifyMissingWrites({ takenAtMs, lookedAtMs: latestScanMs, takerEndedAtMs });
  }
}
