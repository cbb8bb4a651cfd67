/**
 * Tracks writes that are in the backup, but that this agent lacks. For example, a partitioned host keeps taking
 * checkpoints of writes that no other member has received. Such a series of checkpoints is a branch, and is represented
 * by its last checkpoint, the tip. A branch has one of three statuses:
 *
 * - `awaited`: the host is still a member and took the tip recently, so gossip may yet deliver the writes.
 * - `growing`: the host is no longer a member, but is still running and taking checkpoints.
 * - `lost`: only a restore can bring the writes back.
 */
import { tryReadManifest, type Manifest, tipsOf } from "@patina/checkpoint";
import { readSavedTipIds, saveTipIds } from "./awaited-file.ts";
import type { CheckpointScan } from "./checkpoint-scan.ts";
import { versionVectorOf, holdsWrites } from "./held-writes.ts";
import { isIdleBranch } from "./idle-branch.ts";
import { classifyMissingWrites, type MissingWritesStatus } from "./missing-writes.ts";
import type { LostWritesWatchOptions } from "./watch-options.ts";

/** The most branches to track. The branches with the fewest transactions are dropped first. */
const BRANCHES_MAX = 10;

export class MissingBranches {
  readonly #options: LostWritesWatchOptions;
  /** Knows when this process first and last listed the checkpoints in the store. */
  readonly #scan: Pick<CheckpointScan, "times">;
  #tips: readonly Manifest[] = [];
  /**
   * The results of `findIdleBranches`. A branch is idle if its writes changed no row, for example because they only
   * announced checkpoints. An idle branch needs no restore, whatever its status.
   */
  #activityByTipId = new Map<string, "idle" | "changed-rows">();

  constructor(options: LostWritesWatchOptions, scan: Pick<CheckpointScan, "times">) {
    this.#options = options;
    this.#scan = scan;
  }

  get tips(): readonly Manifest[] {
    return this.#tips;
  }

  /** Replaces the tracked tips with the tips among these checkpoints. Omits tips that are known to be idle. */
  update(withMissingWrites: readonly Manifest[]): void {
    const tips = tipsOf(withMissingWrites).filter(({ id }) => this.#activityByTipId.get(id) !== "idle");
    this.#tips = tips.slice(0, BRANCHES_MAX);
  }

  /**
   * Records for each new tip whether its branch is idle, so that the next `update` can drop the idle branches.
   * Examining a branch can take many requests, so `awaited` branches are skipped. Their writes may still arrive, and
   * are not reported as a loss.
   */
  async findIdleBranches(): Promise<void> {
    const { objects, database } = this.#options;
    const examined = this.#activityByTipId;
    const unexamined = this.#tips.filter((tip) => !examined.has(tip.id) && this.#statusOf(tip) !== "awaited");
    const idleIds = new Set([...examined.keys()].filter((id) => examined.get(id) === "idle"));
    for (const tip of unexamined) {
      const localTransactions = versionVectorOf(database);
      const isIdle = await isIdleBranch(objects, tip, localTransactions, idleIds);
      this.#activityByTipId.set(tip.id, isIdle ? "idle" : "changed-rows");
    }
    const latestResults = [...this.#activityByTipId].slice(-BRANCHES_MAX);
    this.#activityByTipId = new Map(latestResults);
  }

  /** Returns the tips that have this status, and whose writes are still missing. */
  withStatus(status: MissingWritesStatus): Manifest[] {
    return this.#tips.filter((tip) => {
      // A branch is reported as growing or lost only after `findIdleBranches` has found that it changed rows.
      if (status !== "awaited" && this.#activityByTipId.get(tip.id) !== "changed-rows") return false;
      return this.#statusOf(tip) === status && !holdsWrites(this.#options.database, tip);
    });
  }

  /** Saves the ids of all tips, whatever their status, in a local file, so that they survive a restart. */
  async saveTips(): Promise<void> {
    const ids = this.#tips.map(({ id }) => id);
    await saveTipIds(this.#options.nodeDir, ids);
  }

  /**
   * Returns the saved tips. Omits a tip that is unreadable, or that is from another generation, which means that an
   * operator has restored the cluster since.
   */
  async readSavedTips(): Promise<Manifest[]> {
    const { objects, database, nodeDir } = this.#options;
    const ids = readSavedTipIds(nodeDir).slice(0, BRANCHES_MAX);
    const manifests = await Promise.all(ids.map(async (id) => tryReadManifest(objects, database.cluster.name, id)));
    return manifests.flatMap((manifest) => (manifest?.generation === database.cluster.generation ? manifest : []));
  }

  #statusOf({ by, takenAtMs }: Manifest): MissingWritesStatus {
    const takerEndedAtMs = this.#leftClusterAtMs(by.node);
    return classifyMissingWrites({ takenAtMs, lookedAtMs: this.#scan.times.lastMs, takerEndedAtMs });
  }

  /** Returns when the agent that took a tip on `node` left the cluster, or undefined if it is still a member. */
  #leftClusterAtMs(node: Manifest["by"]["node"]): number | undefined {
    const { database, self } = this.#options;
    if (node !== self) return database.members.evictedAtMs(node);
    // This host took the tip. The current process has all writes of its own checkpoints, so a tip with missing writes
    // must come from a previous process. The previous process had exited by the time of the current one's first scan.
    return this.#scan.times.firstMs;
  }
}
