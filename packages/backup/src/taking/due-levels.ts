/**
 * Decides which checkpoint is due, from the ages of those that members have announced. The levels are `base` (a daily
 * full checkpoint), and the deltas `d2` (hourly), `d1` (five minutes) and `d0` (ten seconds). A result has the level
 * and the number of its period. There are two exceptions to the plain schedule:
 *
 * - While a base is due, only `d0` deltas are taken. If the base is an hour late, the longer deltas resume, or the
 *   chain of deltas would become too long to restore.
 * - If no delta can be built on the newest base, another base is "urgent", and is due at once.
 */
import { type Due, checkpointDueAt, type Level, LEVELS, partsOfId, type ScheduleConfig } from "@patina/checkpoint";
import type { ReplicatedDatabase } from "@patina/database";
import type { StoreClock } from "../store-clock.ts";

export interface DueLevelsOptions {
  readonly database: Pick<ReplicatedDatabase, "cluster"> & {
    readonly checkpoints: Pick<ReplicatedDatabase["checkpoints"], "list">;
  };
  readonly clock: StoreClock;
}

export class DueLevels {
  readonly #options: DueLevelsOptions;
  readonly #config: ScheduleConfig;
  /**
   * The time of a base on which no delta could be built. As long as that base is the newest, another is needed
   * urgently.
   */
  #unusableBaseMs: number | undefined;
  /** Since when the next base has been due. `previousBaseMs` tells this wait from that for an earlier base. */
  #awaitedBase: { readonly previousBaseMs: number; readonly dueSinceMs: number } | undefined;

  constructor(options: DueLevelsOptions, config: ScheduleConfig) {
    this.#options = options;
    this.#config = config;
  }

  async dueDelta(): Promise<Due | undefined> {
    const due = await this.#dueBySchedule();
    if (due?.level !== "base") return due;
    // A base is due, and is taken separately. Deltas continue in the meantime.
    const baseLateMs = this.#trackWaitForBase(await this.#options.clock.nowMs());
    const isBaseAnHourLate = baseLateMs > this.#config.periodMs.d2;
    return this.#dueBySchedule(isBaseAnHourLate ? ["d2", "d1", "d0"] : ["d0"]);
  }

  /** Starts timing the wait when a base is first seen to be due, and returns how long the wait has lasted. */
  #trackWaitForBase(nowMs: number): number {
    const previousBaseMs = this.newestBaseMs();
    if (this.#awaitedBase?.previousBaseMs !== previousBaseMs) this.#awaitedBase = { previousBaseMs, dueSinceMs: nowMs };
    return nowMs - this.#awaitedBase.dueSinceMs;
  }

  async dueBase(): Promise<Due | undefined> {
    const due = await this.#dueBySchedule();
    if (due?.level === "base") return due;
    // Before taking a checkpoint, a member locks the pair of level and period in the store. Today's regular base has
    // already used today's number, so an urgent base uses the number of the current five-minute period instead.
    return this.isBaseUrgent ? { level: "base", period: await this.periodOf("d1") } : undefined;
  }

  /** `baseMs` is the value of `newestBaseMs` before the attempt. */
  onDeltaAttempted({ baseMs, needsNewBase }: { readonly baseMs: number; readonly needsNewBase: boolean }): void {
    this.#unusableBaseMs = needsNewBase ? baseMs : undefined;
  }

  get isBaseUrgent(): boolean {
    return this.#unusableBaseMs === this.newestBaseMs();
  }

  newestBaseMs(): number {
    return this.#newestMsByLevel().get("base") ?? 0;
  }

  async periodOf(level: Level): Promise<number> {
    return Math.floor((await this.#options.clock.nowMs()) / this.#config.periodMs[level]);
  }

  async #dueBySchedule(levels?: readonly Level[]): Promise<Due | undefined> {
    return checkpointDueAt(await this.#options.clock.nowMs(), this.#newestMsByLevel(), this.#config, levels);
  }

  /** Returns when the newest announced checkpoint of each level was taken, since an operator's last restore. */
  #newestMsByLevel(): Map<Level, number> {
    const { generation } = this.#options.database.cluster;
    const newest = new Map<Level, number>();
    for (const { level, manifest, atMs } of this.#options.database.checkpoints.list()) {
      const checkpointLevel = LEVELS.find((each) => each === level);
      if (checkpointLevel === undefined) continue; // The list also announces test restores.
      const isSinceLastRestore = partsOfId(manifest)?.generation === generation;
      if (isSinceLastRestore) newest.set(checkpointLevel, atMs);
    }
    return newest;
  }
}
