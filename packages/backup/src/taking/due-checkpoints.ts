/**
 * Takes the checkpoints that are due, when it is this member's turn. No member leads: all of them compute the same order for a
 * period, and each looks again whether the work is done before it begins.
 */
import { setTimeout as delay } from "node:timers/promises";
import {
  claimPeriod,
  DEFAULT_SCHEDULE,
  type Due,
  dueAt,
  type Level,
  LEVELS,
  type Manifest,
  type ObjectStore,
  partsOfId,
  type ScheduleConfig,
  turnOf,
} from "@patina/checkpoint";
import type { SqliteStore } from "@patina/database";
import type { StoreClock } from "../store-clock.js";
import type { Taking } from "./taking.js";

export interface DueCheckpointsOptions {
  readonly objects: ObjectStore;
  readonly store: Pick<SqliteStore, "cluster"> & { readonly checkpoints: Pick<SqliteStore["checkpoints"], "list"> };
  readonly taking: Pick<Taking, "base" | "delta" | "isTakingBase">;
  readonly self: string;
  /** The other live members. */
  readonly others: () => readonly string[];
  readonly clock: StoreClock;
  readonly onTaken: (manifest: Manifest) => Promise<void>;
  readonly config?: ScheduleConfig;
}

/** Members further back in the order leave a period to those before them. */
const TURNS_MAX = 3;
/** A claim expires after this time, since its owner may have died. A base that takes longer may be taken twice, which does no harm. */
const CLAIM_TTL_MS = 2 * 60_000;
/** Shorter while a delta has no base to follow, because no new data is covered until then. */
const NEEDED_CLAIM_TTL_MS = 30_000;

export class DueCheckpoints {
  readonly #options: DueCheckpointsOptions;
  readonly #config: ScheduleConfig;
  readonly #closing = new AbortController();
  /** The shortest period in which each kind was last attempted: a member tries once per period, whatever the outcome. */
  readonly #tried = { delta: -1, base: -1 };
  /** The newest base, by its time, that no delta could follow: another one is needed. */
  #unusableBaseMs: number | undefined;
  /** Since when the successor of a base, named by its time, has been due. */
  #awaitedBase: { readonly afterMs: number; readonly sinceMs: number } | undefined;

  constructor(options: DueCheckpointsOptions) {
    this.#options = options;
    this.#config = options.config ?? DEFAULT_SCHEDULE;
  }

  close(): void {
    this.#closing.abort();
  }

  /** Throws as the object store does. */
  async takeDelta(): Promise<void> {
    const due = await this.#dueDelta();
    if (due === undefined || !(await this.#isFirstTry("delta")) || !(await this.#waitForTurn(due))) return;
    if (!isSame(due, await this.#dueDelta()) || this.#closing.signal.aborted) return;
    // Short deltas cost less than a claim. They also go on while another member takes the longer one, or has died taking it.
    const isMine = due.level === "d0" || (await this.#claim(due, CLAIM_TTL_MS));
    const baseMs = this.#newestBaseMs();
    const taken = await this.#options.taking.delta(isMine ? due.level : "d0");
    this.#unusableBaseMs = taken === "base" ? baseMs : undefined;
    if (typeof taken !== "string") await this.#options.onTaken(taken);
  }

  /** Throws as the object store does, and `not-ready` while this copy is incomplete. */
  async takeBase(): Promise<void> {
    const { taking, onTaken } = this.#options;
    const due = await this.#dueBase();
    // A base that an operator asked this member for serves as well.
    if (due === undefined || taking.isTakingBase || !(await this.#isFirstTry("base"))) return;
    const isNeeded = this.#isBaseNeeded;
    if (!isNeeded && !(await this.#waitForTurn(due))) return;
    if (!isSame(due, await this.#dueBase()) || this.#closing.signal.aborted) return;
    if (await this.#claim(due, isNeeded ? NEEDED_CLAIM_TTL_MS : CLAIM_TTL_MS)) await onTaken(await taking.base());
  }

  get #isBaseNeeded(): boolean {
    return this.#unusableBaseMs === this.#newestBaseMs();
  }

  #newestBaseMs(): number {
    return this.#newest().get("base") ?? 0;
  }

  async #dueDelta(): Promise<Due | undefined> {
    const due = await this.#due();
    if (due?.level !== "base") return due;
    const nowMs = await this.#options.clock.nowMs();
    if (this.#awaitedBase?.afterMs !== this.#newestBaseMs())
      this.#awaitedBase = { afterMs: this.#newestBaseMs(), sinceMs: nowMs };
    // While bases fail, a chain of only the shortest deltas would soon be too long to restore.
    const isOverdue = nowMs - this.#awaitedBase.sinceMs > this.#config.periodMs.d2;
    return this.#due(isOverdue ? ["d2", "d1", "d0"] : ["d0"]);
  }

  async #dueBase(): Promise<Due | undefined> {
    const due = await this.#due();
    if (due?.level === "base") return due;
    return this.#isBaseNeeded ? { level: "base", period: await this.#periodOf("d1") } : undefined;
  }

  async #due(levels?: readonly Level[]): Promise<Due | undefined> {
    return dueAt(await this.#options.clock.nowMs(), this.#newest(), this.#config, levels);
  }

  #newest(): Map<Level, number> {
    const { generation } = this.#options.store.cluster;
    const newest = new Map<Level, number>();
    for (const { level, manifest, atMs } of this.#options.store.checkpoints.list()) {
      const known = LEVELS.find((each) => each === level);
      if (known !== undefined && partsOfId(manifest)?.generation === generation) newest.set(known, atMs);
    }
    return newest;
  }

  async #periodOf(level: Level): Promise<number> {
    return Math.floor((await this.#options.clock.nowMs()) / this.#config.periodMs[level]);
  }

  async #isFirstTry(kind: "delta" | "base"): Promise<boolean> {
    const period = await this.#periodOf("d0");
    if (this.#tried[kind] === period) return false;
    this.#tried[kind] = period;
    return true;
  }

  /** Gives the members before this one their time. False when too many are before it. */
  async #waitForTurn({ level: work, period }: Due): Promise<boolean> {
    const { self, others, store } = this.#options;
    const turn = turnOf(self, [self, ...others()], store.cluster.name, { work, period });
    if (turn > TURNS_MAX) return false;
    const { signal } = this.#closing;
    if (turn > 0) await delay(turn * this.#config.turnMs, undefined, { signal }).catch(() => undefined);
    return true;
  }

  async #claim({ level: work, period }: Due, ttlMs: number): Promise<boolean> {
    const { store, objects, self: by } = this.#options;
    const { name, generation } = store.cluster;
    return claimPeriod(objects, name, { work, period, generation, by, ttlMs });
  }
}

function isSame(due: Due, later: Due | undefined): boolean {
  return later?.level === due.level && later.period === due.period;
}
