/**
 * Decides which checkpoint is due, from the ages of those that members have announced. The levels are `base` (a daily
 * full checkpoint), and the deltas `d2` (hourly), `d1` (five minutes) and `d0` (ten seconds). A result has the level
 * and the number of its period. There are two exceptions to the plain schedule:
 *
 * - While a base is due, only `d0` deltas are taken. If the base is an hour late, the longer deltas resume, or the
 *   chain of deltas would become too long to restore.
 * - If no delta can be built on the newest base, another base is "urgent", and is due at once.
 */
import { type Due, dueAt, type Level, LEVELS, partsOfId, type ScheduleConfig } from "@patina/checkpoint";
import type { ReplicatedDatabase } from "@patina/database";
import type { StoreClock } from "../store-clock.js";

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
  /** Since when the next base has been due. The wait starts afresh once there is another previous base. */
  #awaitedBase: { readonly previousBaseMs: number; readonly dueSinceMs: number } | undefined;

  constructor(options: DueLevelsOptions, config: ScheduleConfig) {
    this.#options = options;
    this.#config = config;
  }

  async dueDelta(): Promise<Due | undefined> {
    const due = await this.#due();
    if (due?.level !== "base") return due;
    const nowMs = await this.#options.clock.nowMs();
    if (this.#awaitedBase?.previousBaseMs !== this.newestBaseMs())
      this.#awaitedBase = { previousBaseMs: this.newestBaseMs(), dueSinceMs: nowMs };
    const isOverdue = nowMs - this.#awaitedBase.dueSinceMs > this.#config.periodMs.d2;
    return this.#due(isOverdue ? ["d2", "d1", "d0"] : ["d0"]);
  }

  async dueBase(): Promise<Due | undefined> {
    const due = await this.#due();
    if (due?.level === "base") return due;
    // A member claims a checkpoint by its level and period. The regular base has already used today's period, so an
    // urgent base takes the number of the current five-minute period.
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
    return this.#newest().get("base") ?? 0;
  }

  async periodOf(level: Level): Promise<number> {
    return Math.floor((await this.#options.clock.nowMs()) / this.#config.periodMs[level]);
  }

  async #due(levels?: readonly Level[]): Promise<Due | undefined> {
    return dueAt(await this.#options.clock.nowMs(), this.#newest(), this.#config, levels);
  }

  /** Returns when the newest announced checkpoint of each level was taken in this generation. */
  #newest(): Map<Level, number> {
    const { generation } = this.#options.database.cluster;
    const newest = new Map<Level, number>();
    for (const { level, manifest, atMs } of this.#options.database.checkpoints.list()) {
      const known = LEVELS.find((each) => each === level);
      if (known !== undefined && partsOfId(manifest)?.generation === generation) newest.set(known, atMs);
    }
    return newest;
  }
}
