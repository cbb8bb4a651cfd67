/**
 * Tracks writes that are in the backup, but that this agent lacks. For example, a partitioned host keeps taking
 * checkpoints of writes that no other member has received. Such a series of checkpoints is a branch, and is represented
 * by its last checkpoint, the tip. A branch has one of three statuses:
 *
 * - `awaited`: a member took the tip recently, and may still supply its writes.
 * - `growing`: its host is no longer a member, but is still running and taking checkpoints.
 * - `lost`: only a restore can bring the writes back.
 */
import { tryReadManifest, type Manifest, tipsOf } from "@patina/checkpoint";
import { readAwaited, writeAwaited } from "./awaited-file.js";
import type { CheckpointScan } from "./checkpoint-scan.js";
import { heldBy, holdsWrites } from "./held-writes.js";
import { isIdleBranch } from "./idle-branch.js";
import { classifyMissingWrites, type MissingWritesStatus } from "./missing-writes.js";
import type { LostWritesWatchOptions } from "./watch-options.js";

/** The most branches to track. Those with the fewest transactions are dropped first. */
const BRANCHES_MAX = 10;

export class MissingBranches {
  readonly #options: LostWritesWatchOptions;
  /** Knows when this process first and last listed the checkpoints in the store. */
  readonly #scan: Pick<CheckpointScan, "times">;
  #tips: readonly Manifest[] = [];
  /** An idle branch is no loss: its writes changed no row, for example because they only announced checkpoints. */
  #activityByTipId = new Map<string, "idle" | "changed-rows">();

  constructor(options: LostWritesWatchOptions, scan: Pick<CheckpointScan, "times">) {
    this.#options = options;
    this.#scan = scan;
  }

  get tips(): readonly Manifest[] {
    return this.#tips;
  }

  /** Replaces the branches with those that these checkpoints form, except for any that are known to be idle. */
  update(withMissingWrites: readonly Manifest[]): void {
    const tips = tipsOf(withMissingWrites).filter(({ id }) => this.#activityByTipId.get(id) !== "idle");
    this.#tips = tips.slice(0, BRANCHES_MAX);
  }

  /**
   * Records for each new tip whether its branch is idle, so that the next `update` can drop it. This can take many
   * requests, so it skips branches whose writes may still arrive (`awaited`), which are not reported anyway.
   */
  async findIdleBranches(): Promise<void> {
    const { objects, database } = this.#options;
    const examined = this.#activityByTipId;
    const unexamined = this.#tips.filter((tip) => !examined.has(tip.id) && this.#statusOf(tip) !== "awaited");
    const idleIds = new Set([...examined.keys()].filter((id) => examined.get(id) === "idle"));
    for (const tip of unexamined) {
      const localTransactions = heldBy(database);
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

  /** Saves the ids of all tips, not only the awaited ones, in a local file, so that a restarted agent finds them. */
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
    const takerEndedAtMs = this.#leftClusterAtMs(by.node);
    return classifyMissingWrites({ takenAtMs, lookedAtMs: this.#scan.times.lastMs, takerEndedAtMs });
  }

  /** When the process that took a tip on this node left the cluster, or undefined if it is still a member. */
  #leftClusterAtMs(node: Manifest["by"]["node"]): number | undefined {
    const { database, self } = this.#options;
    if (node !== self) return database.members.evictedAtMs(node);
    // This process has all writes of its own checkpoints, so a previous process on this host took the tip. That
    // process had exited, at the latest, when this one started and first scanned the backup.
    return this.#scan.times.firstMs;
  }
}
