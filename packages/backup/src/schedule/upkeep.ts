/**
 * The five-minute check, which keeps the backup restorable. One member at a time opens the object store as a new host
 * would, checks the newest checkpoint, and maintains the cluster's small metadata records.
 *
 * A member that finds damage, in this check or in a test restore ("drill"), takes a new base (a full checkpoint). It
 * reports a problem until a test restore has verified that base.
 */
import { asAppError } from "@patina/base";
import {
  claimPeriod,
  isDamage,
  isOutage,
  keepRecords,
  type KeptRecords,
  manifestKey,
  type ObjectStore,
  partsOfId,
  probeKey,
  type Proof,
  readProofs,
  readWaiting,
  verifyCheckpoint,
} from "@patina/checkpoint";
import type { CheckpointNote } from "@patina/database";
import { isRequestError } from "../checkpoints.js";
import type { StoreClock } from "../store-clock.js";
import { CheckTurns } from "./check-turns.js";
import { type AnnouncedCheckpoints, announcedIn } from "./announced.js";

export interface UpkeepOptions {
  readonly objects: ObjectStore;
  /**
   * Opens the store from scratch. The agent's usual handle has the store's key cached, so it would not notice that a
   * new host cannot get the key.
   */
  readonly openAfresh: () => Promise<ObjectStore>;
  readonly cluster: { readonly name: string; readonly generation: number };
  readonly self: string;
  /** The other live members. */
  readonly others: () => readonly string[];
  /** Returns the members' announcements of their newest checkpoints. */
  readonly notes: () => readonly CheckpointNote[];
  /** The nodes that are revoked. */
  readonly revoked: () => readonly string[];
  /** False if this host was revoked, its CA was replaced, or the store belongs to another fleet. */
  readonly isEntitled: () => boolean;
  /** The damage that made this agent copy from a member at its start. */
  readonly damageAtStart?: string | undefined;
  readonly drill: (id: string) => Promise<Proof>;
  /** Takes a base, and announces it to all members. */
  readonly takeBase: () => Promise<unknown>;
  /** Called if metadata records were missing or damaged. */
  readonly onRecords: (kept: KeptRecords) => void;
  readonly onFailed: (work: "take" | "drill" | "check", error: unknown) => void;
}

/**
 * The check reads objects up to this size, which includes most deltas. That costs no more than asking for their size.
 */
const READ_UP_TO_BYTES = 16 * 1024;
/** While there is a problem, the pause between checks doubles from `min` to `max`. */
const CHECK_AGAIN_MS = { min: 5000, max: 60_000 } as const;
/** The backoff for bases and test restores is longer, because they transfer the whole database. */
const WORK_AGAIN_MS = { min: 10_000, max: 3_600_000 } as const;
/**
 * Deltas start to build on a new base within this time. Damage that is found earlier may still belong to the previous
 * base.
 */
const FOLLOWED_WITHIN_MS = 60_000;
/** If the member that claimed a repair has not taken a new base within this time, another member may do so. */
const CLAIM_TTL_MS = 10 * 60_000;
/**
 * If a replacement base fails its test too, the next one waits this long. Otherwise agents would fill a store that
 * damages everything with bases.
 */
const UNVERIFIED_CLAIM_TTL_MS = 6 * 3_600_000;

interface Damage {
  readonly reason: string;
  /** The newest base when the damage was found. */
  readonly base: string | undefined;
  /** Whether this member holds the claim to take the replacement base. */
  isMine?: boolean;
  /** When this member first saw a newer base. */
  replacedAtMs?: number;
}

export class Upkeep {
  readonly #options: UpkeepOptions;
  readonly #checkBackoff = new Backoff(CHECK_AGAIN_MS);
  readonly #workBackoff = new Backoff(WORK_AGAIN_MS);
  readonly #turns: CheckTurns;
  /** The damage that is being repaired. It is cleared once a replacement base has passed a test restore. */
  #damage: Damage | undefined;
  /** Damage that was found at startup. The first check moves it to `#damage`. */
  #damageAtStart: string | undefined;
  /**
   * The last failed test restore, with the value of `#lastVerification` at that time. It is obsolete once that value
   * changes.
   */
  #failedDrill: { readonly reason: string; readonly verified: string } | undefined;
  /** Why the check itself last failed, other than by an outage. It is cleared when a check completes. */
  #failedCheck: string | undefined;

  constructor(options: UpkeepOptions) {
    this.#options = options;
    this.#turns = new CheckTurns(options.cluster.name, options.self, options.others);
    this.#damageAtStart = options.damageAtStart;
  }

  /** The message for `patina status`, or undefined if all is well. */
  get fault(): string | undefined {
    const damage = this.#damage?.reason;
    if (damage !== undefined)
      return `the newest checkpoint cannot be restored: ${damage}. An agent will replace it. If this persists, run \`patina checkpoint create --region ${this.#options.cluster.name}\`. See ops/runbooks/damaged-checkpoint.md`;
    if (this.#failedCheck !== undefined)
      return `the backup check is failing, so a new host may be unable to restore it: ${this.#failedCheck}. Test the store with \`patina checkpoint doctor --region ${this.#options.cluster.name}\``;
    // There is nothing to report if no test restore has failed here, or if any member has passed one since.
    if (this.#failedDrill?.verified !== this.#lastVerification) return undefined;
    return `a test restore has failed, and none has passed since: ${this.#failedDrill.reason}. Repeat it with \`patina checkpoint verify --drill --region ${this.#options.cluster.name}\``;
  }

  /**
   * Runs a test restore, and remembers a failure. All of this agent's test restores go through here, including
   * requested ones.
   */
  async drill(id: string): Promise<Proof> {
    try {
      const proof = await this.#options.drill(id);
      this.#failedDrill = undefined;
      return proof;
    } catch (thrown) {
      if (!isRequestError(thrown) && !isOutage(thrown))
        this.#failedDrill = { reason: asAppError(thrown).message, verified: this.#lastVerification };
      throw thrown;
    }
  }

  /** Runs the check if it is this member's turn, or if a known problem is due for another attempt. Never throws. */
  async doWhatIsDue(clock: Pick<StoreClock, "estimateMs">): Promise<void> {
    const { cluster, notes, isEntitled, onFailed } = this.#options;
    const nowMs = clock.estimateMs();
    const announced = (): AnnouncedCheckpoints => announcedIn(notes(), cluster.generation, clock.estimateMs());
    if (!isEntitled() || announced().newest === undefined || !this.#isDue(nowMs)) return;
    try {
      await this.#checkAndRepair(announced, nowMs);
      this.#failedCheck = undefined;
    } catch (thrown) {
      // An outage says nothing about the store's content, and `failing-checkpoints` reports it if it lasts.
      if (!isOutage(thrown)) this.#failedCheck = asAppError(thrown).message;
      onFailed("check", thrown);
    }
    if (this.fault !== undefined) return this.#checkBackoff.holdOff(nowMs);
    this.#checkBackoff.reset();
    this.#workBackoff.reset();
  }

  /** A text that changes whenever any member announces a successful test restore. */
  get #lastVerification(): string {
    return JSON.stringify(this.#options.notes().filter(({ level }) => level === "verified"));
  }

  #isDue(nowMs: number): boolean {
    if (this.fault !== undefined || this.#damageAtStart !== undefined) return this.#checkBackoff.isOver(nowMs);
    return this.#turns.take(nowMs);
  }

  async #checkAndRepair(announced: () => AnnouncedCheckpoints, nowMs: number): Promise<void> {
    if (this.#damageAtStart !== undefined) this.#damage = { reason: this.#damageAtStart, base: announced().base };
    this.#damageAtStart = undefined;
    const { objects, cluster, revoked, onRecords } = this.#options;
    if (await this.#checkNewest(announced(), nowMs)) await this.#testRestore(announced(), nowMs);
    // A replacement base is checked and tested straight away.
    const isReplaced = await this.#replace(announced(), nowMs);
    if (isReplaced && (await this.#checkNewest(announced(), nowMs))) await this.#testRestore(announced(), nowMs);
    const kept = await keepRecords(objects, cluster.name, revoked());
    if (kept.putBack.length + kept.damaged.length > 0) onRecords(kept);
  }

  /**
   * Returns whether the newest checkpoint looks intact. Otherwise it records the damage, which it found itself or which
   * a waiting agent has reported.
   */
  async #checkNewest({ newest = "", base }: AnnouncedCheckpoints, nowMs: number): Promise<boolean> {
    const { objects, cluster } = this.#options;
    const damage = await this.#damageIn(newest).catch(async (thrown: unknown) => {
      if (isOutage(thrown)) throw thrown;
      // The store may have lost its key record. Any write makes this agent put the record back, so write and retry.
      await objects.putIfAbsent(probeKey(cluster.name, "upkeep"), Buffer.from('{"fmt":1}'));
      return this.#damageIn(newest);
    });
    const waiting = await readWaiting(objects, cluster.name, { generation: cluster.generation, nowMs });
    // Ignore a report from before the newest base. A waiting agent keeps repeating it until its next restore attempt.
    const isReportCurrent = waiting !== undefined && waiting.triedAtMs > (partsOfId(base ?? "")?.takenAtMs ?? 0);
    const reason = damage ?? (isReportCurrent ? waiting.reason : undefined);
    if (reason !== undefined) this.#recordDamage(reason, base, nowMs);
    return reason === undefined;
  }

  async #damageIn(id: string): Promise<string | undefined> {
    const { openAfresh, cluster } = this.#options;
    const objects = await openAfresh();
    if ((await objects.head(manifestKey(cluster.name, id))) === undefined) return `${id} is missing`;
    const quickCheck = { data: false, readsUpToBytes: READ_UP_TO_BYTES };
    const [firstFinding] = (await verifyCheckpoint(objects, cluster.name, id, quickCheck)).findings;
    return firstFinding && `${firstFinding.object} is ${firstFinding.problem}`;
  }

  /**
   * Records damage, unless it is already known for this base. Damage that is found shortly after a new base has
   * appeared is ignored too, because the newest delta may still build on the previous base.
   */
  #recordDamage(reason: string, base: string | undefined, nowMs: number): void {
    const knownDamage = this.#damage;
    if (knownDamage !== undefined) {
      if (knownDamage.base === base) return;
      knownDamage.replacedAtMs ??= nowMs;
      if (nowMs - knownDamage.replacedAtMs < FOLLOWED_WITHIN_MS) return;
    }
    this.#damage = { reason, base };
  }

  /**
   * Runs a test restore if the last one failed, if a replacement base is not verified yet, or if the store has lost the
   * record of the last success.
   */
  async #testRestore({ newest = "", base, verified }: AnnouncedCheckpoints, nowMs: number): Promise<void> {
    const { objects, cluster } = this.#options;
    // The damaged base is still the newest, so there is nothing to test until `#replace` has replaced it.
    if (this.#damage !== undefined && this.#damage.base === base) return;
    if (this.#damage !== undefined && this.#damage.replacedAtMs === undefined) {
      this.#damage.replacedAtMs = nowMs;
      // Test it at once. An operator may have taken this base while our own attempts were backing off.
      this.#workBackoff.reset();
    }
    const isAnnouncedAsVerified = base !== undefined && verified?.manifest === base;
    const hasProofInStore = isAnnouncedAsVerified && (await readProofs(objects, cluster.name, base)).size > 0;
    if (hasProofInStore) this.#damage = undefined;
    const hasFailed = this.#failedDrill?.verified === this.#lastVerification;
    const isWanted = hasFailed || this.#damage !== undefined || (isAnnouncedAsVerified && !hasProofInStore);
    if (!isWanted || !this.#workBackoff.isOver(nowMs)) return;
    try {
      await this.drill(newest);
      this.#damage = undefined;
    } catch (thrown) {
      this.#options.onFailed("drill", thrown);
      if (isDamage(thrown)) this.#recordDamage(thrown.message, base, nowMs);
      // A full disk is detected before anything is downloaded, so retrying is cheap and needs no backoff.
      if (asAppError(thrown).code === "disk-full") return;
      // Do not back off if the current base has just proved to be damaged, so that it is replaced immediately.
      if (this.#damage === undefined || this.#damage.base !== base) this.#workBackoff.holdOff(nowMs);
    }
  }

  /** Takes a new base if the current one is damaged and this member wins the claim. Returns whether it did. */
  async #replace({ base, verified }: AnnouncedCheckpoints, nowMs: number): Promise<boolean> {
    const { objects, cluster, self: by, takeBase, onFailed } = this.#options;
    const damage = this.#damage;
    if (damage === undefined || damage.base !== base || !this.#workBackoff.isOver(nowMs)) return false;
    // If an earlier claim has already produced the current base, and that base is not verified, the claim lasts longer.
    const isReplacement = (claimedAtMs: number): boolean => (partsOfId(base ?? "")?.takenAtMs ?? 0) >= claimedAtMs;
    const ttlMs = (claimedAtMs: number): number =>
      verified?.manifest !== base && isReplacement(claimedAtMs) ? UNVERIFIED_CLAIM_TTL_MS : CLAIM_TTL_MS;
    // The claim's period is the time of the last successful test restore, so each success permits one more replacement.
    const claim = { work: "repair", period: verified?.atMs ?? 0, generation: cluster.generation, by, ttlMs } as const;
    damage.isMine ||= await claimPeriod(objects, cluster.name, claim);
    if (!damage.isMine) return false;
    try {
      await takeBase();
      return true;
    } catch (thrown) {
      this.#workBackoff.holdOff(nowMs);
      onFailed("take", thrown);
      return false;
    }
  }
}

class Backoff {
  readonly #limits: { readonly min: number; readonly max: number };
  #last: { readonly atMs: number; readonly pauseMs: number } | undefined;

  constructor(limits: { readonly min: number; readonly max: number }) {
    this.#limits = limits;
  }

  /** Whether the pause is over. It also ends if the clock has been set back. */
  isOver(nowMs: number): boolean {
    return this.#last === undefined || nowMs < this.#last.atMs || nowMs >= this.#last.atMs + this.#last.pauseMs;
  }

  holdOff(atMs: number): void {
    const { min, max } = this.#limits;
    this.#last = { atMs, pauseMs: Math.min(Math.max(min, 2 * (this.#last?.pauseMs ?? 0)), max) };
  }

  reset(): void {
    this.#last = undefined;
  }
}
