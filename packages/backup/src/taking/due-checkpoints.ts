/**
 * Takes a cluster's checkpoints when they are due and it is this member's turn. A base is a full checkpoint, and `d0`,
 * `d1` and `d2` are deltas every ten seconds, five minutes and hour.
 *
 * There is no leader. For each period, such as one hour for `d2`, all members compute the same ranking. If that is
 * iad-2, iad-1, then iad-2 acts at once, while iad-1 waits for one turn and acts only if the checkpoint is still due.
 * Nobody waits if a base is _urgent_, which means that no delta can be built on the newest base.
 *
 * For every level but `d0`, a member also writes a claim (an expiring lock) to the object store, so that only one acts.
 */
import { setTimeout as delay } from "node:timers/promises";
import {
  claimPeriod,
  DEFAULT_SCHEDULE,
  type Due,
  type Manifest,
  type ObjectStore,
  type ScheduleConfig,
  countMembersAhead,
} from "@patina/checkpoint";
import { type DueLevelsOptions, DueLevels } from "./due-levels.ts";
import type { CheckpointWriter } from "./taking.ts";

export interface DueCheckpointsOptions extends DueLevelsOptions {
  readonly objects: ObjectStore;
  readonly taking: Pick<CheckpointWriter, "takeBase" | "takeDelta" | "isTakingBase">;
  readonly self: string;
  /** The other live members. */
  readonly others: () => readonly string[];
  readonly onTaken: (manifest: Manifest) => Promise<void>;
  readonly config?: ScheduleConfig;
}

/** A member skips a period if more than this many members are ahead of it. */
const TURNS_MAX = 3;
/**
 * A claim expires after this time, since its owner may have died. A base that takes longer may be taken twice, which
 * does no harm.
 */
const CLAIM_TTL_MS = 2 * 60_000;
/** The claim for an urgent base expires sooner, because no new data is backed up until that base exists. */
const URGENT_CLAIM_TTL_MS = 30_000;

const NEVER_TRIED = -1;

export class DueCheckpoints {
  readonly #options: DueCheckpointsOptions;
  readonly #config: ScheduleConfig;
  readonly #schedule: DueLevels;
  readonly #closing = new AbortController();
  /** The `d0` period of the last attempt. It limits attempts at each kind, even at a base, to one per ten seconds. */
  readonly #lastAttemptPeriod = { delta: NEVER_TRIED, base: NEVER_TRIED };

  constructor(options: DueCheckpointsOptions) {
    this.#options = options;
    this.#config = options.config ?? DEFAULT_SCHEDULE;
    this.#schedule = new DueLevels(options, this.#config);
  }

  close(): void {
    this.#closing.abort();
  }

  /** Takes a delta if one is due. Store errors are thrown. */
  async takeDelta(): Promise<void> {
    const due = await this.#schedule.dueDelta();
    if (due === undefined) return;
    if (!(await this.#beginAttempt("delta"))) return;
    if (!(await this.#waitForTurn(due))) return;
    // A member that was ahead in the ranking may have taken the checkpoint during the wait.
    if (!isSame(due, await this.#schedule.dueDelta()) || this.#closing.signal.aborted) return;
    // A `d0` is cheaper than a claim, so it needs none. If another member has claimed a longer delta, take a `d0`
    // instead, so that the backup continues even if that member dies.
    const mayTakeDueLevel = due.level === "d0" || (await this.#claim(due, CLAIM_TTL_MS));
    await this.#writeDelta(mayTakeDueLevel ? due.level : "d0");
  }

  /** If the delta cannot build on the newest base, this tells the schedule, which then makes a new base urgent. */
  async #writeDelta(level: Due["level"]): Promise<void> {
    const baseMs = this.#schedule.newestBaseMs();
    const manifestOrReason = await this.#options.taking.takeDelta(level);
    this.#schedule.onDeltaAttempted({ baseMs, needsNewBase: manifestOrReason === "base" });
    const wasTaken = typeof manifestOrReason !== "string";
    if (wasTaken) await this.#options.onTaken(manifestOrReason);
  }

  /** Takes a base if one is due. Throws store errors, and `not-ready` while this replica is incomplete. */
  async takeBase(): Promise<void> {
    const { taking, onTaken } = this.#options;
    const due = await this.#schedule.dueBase();
    // If this member is already taking a base at an operator's request, that base will do.
    if (due === undefined || taking.isTakingBase) return;
    if (!(await this.#beginAttempt("base"))) return;
    const isUrgent = this.#schedule.isBaseUrgent;
    if (!isUrgent && !(await this.#waitForTurn(due))) return;
    if (!isSame(due, await this.#schedule.dueBase()) || this.#closing.signal.aborted) return;
    if (await this.#claim(due, isUrgent ? URGENT_CLAIM_TTL_MS : CLAIM_TTL_MS)) await onTaken(await taking.takeBase());
  }

  /** Records an attempt. Returns false if there has already been one of this kind in the current `d0` period. */
  async #beginAttempt(kind: "delta" | "base"): Promise<boolean> {
    const period = await this.#schedule.periodOf("d0");
    if (this.#lastAttemptPeriod[kind] === period) return false;
    this.#lastAttemptPeriod[kind] = period;
    return true;
  }

  /** Waits while the members ahead of this one have their turns. Returns false at once if too many are ahead. */
  async #waitForTurn({ level: work, period }: Due): Promise<boolean> {
    const { self, others, database } = this.#options;
    const turn = countMembersAhead(self, [self, ...others()], database.cluster.name, { work, period });
    if (turn > TURNS_MAX) return false;
    const { signal } = this.#closing;
    if (turn > 0) await delay(turn * this.#config.turnMs, undefined, { signal }).catch(() => undefined);
    return true;
  }

  async #claim({ level: work, period }: Due, ttlMs: number): Promise<boolean> {
    const { database, objects, self: by } = this.#options;
    const { name, generation } = database.cluster;
    return claimPeriod(objects, name, { work, period, generation, by, ttlMs });
  }
}

function isSame(due: Due, later: Due | undefined): boolean {
  return later?.level === due.level && later.period === due.period;
}
