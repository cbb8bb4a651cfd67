/**
 * Keeps the backup restorable. Every five minutes one member looks at the newest checkpoint as a new host would, and keeps the cluster's
 * records. A member that meets damage, there or in a test restore, takes a new base, and has a fault until that base is verified.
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
import { isRefusal } from "../checkpoints.js";
import type { StoreClock } from "../store-clock.js";
import { CheckTurns } from "./check-turns.js";
import { type Noted, notedIn } from "./noted.js";

export interface UpkeepOptions {
  readonly objects: ObjectStore;
  /** Opens the store anew, since a running agent holds a key that a new host has to find there. */
  readonly openAfresh: () => Promise<ObjectStore>;
  readonly cluster: { readonly name: string; readonly generation: number };
  readonly self: string;
  /** The other live members. */
  readonly others: () => readonly string[];
  readonly notes: () => readonly CheckpointNote[];
  /** The nodes that are revoked. */
  readonly revoked: () => readonly string[];
  /** False at a host that is shut out, and with another fleet's store. */
  readonly isEntitled: () => boolean;
  /** The damage that made this agent copy from a member at its start. */
  readonly damageAtStart?: string | undefined;
  readonly drill: (id: string) => Promise<Proof>;
  /** Takes a base, and tells all members. */
  readonly takeBase: () => Promise<unknown>;
  /** Records were missing or are damaged. */
  readonly onRecords: (kept: KeptRecords) => void;
  readonly onFailed: (work: "take" | "drill" | "check", error: unknown) => void;
}

/** Reading so small an object costs no more than asking for its size, and most deltas are that small. */
const READ_UP_TO_BYTES = 16 * 1024;
/** While a fault lasts, the pause between two checks doubles from the first value to the second. */
const CHECK_AGAIN_MS = { min: 5000, max: 60_000 } as const;
/** The same for bases and test restores, which move the whole database. */
const WORK_AGAIN_MS = { min: 10_000, max: 3_600_000 } as const;
/** Deltas follow a new base within this time. Damage that is found until then may be that of the base before. */
const FOLLOWED_WITHIN_MS = 60_000;
/** Another member replaces a verified base if the first has not done so in this time. */
const CLAIM_TTL_MS = 10 * 60_000;
/** An object store that damages everything must not be filled with bases. So a replacement that fails its test is replaced this late. */
const UNVERIFIED_CLAIM_TTL_MS = 6 * 3_600_000;

interface Damage {
  readonly reason: string;
  /** The newest base when the damage was found. */
  readonly base: string | undefined;
  /** This member has the claim to replace it. */
  isMine?: boolean;
  /** When this member first saw a newer base. */
  replacedAtMs?: number;
}

export class Upkeep {
  readonly #options: UpkeepOptions;
  readonly #checkAgain = new Backoff(CHECK_AGAIN_MS);
  readonly #workAgain = new Backoff(WORK_AGAIN_MS);
  readonly #turns: CheckTurns;
  #damage: Damage | undefined;
  #damageAtStart: string | undefined;
  /** With the note of the last test restore that had passed by then. */
  #failedDrill: { readonly reason: string; readonly verified: string } | undefined;
  #failedCheck: string | undefined;

  constructor(options: UpkeepOptions) {
    this.#options = options;
    this.#turns = new CheckTurns(options.cluster.name, options.self, options.others);
    this.#damageAtStart = options.damageAtStart;
  }

  /** The fault in words; undefined without one. */
  get fault(): string | undefined {
    const damage = this.#damage?.reason;
    if (damage !== undefined)
      return `the newest checkpoint cannot be restored: ${damage}. An agent will replace it. If this persists, run \`patina checkpoint create --region ${this.#options.cluster.name}\`. See ops/runbooks/damaged-checkpoint.md`;
    if (this.#failedCheck !== undefined)
      return `the backup check is failing, so a new host may be unable to restore it: ${this.#failedCheck}. Test the store with \`patina checkpoint doctor --region ${this.#options.cluster.name}\``;
    if (this.#failedDrill?.verified !== this.#verified) return undefined;
    return `a test restore has failed, and none has passed since: ${this.#failedDrill.reason}. Repeat it with \`patina checkpoint verify --drill --region ${this.#options.cluster.name}\``;
  }

  /** Every test restore of this agent goes through here, also a requested one. */
  async drill(id: string): Promise<Proof> {
    try {
      const proof = await this.#options.drill(id);
      this.#failedDrill = undefined;
      return proof;
    } catch (thrown) {
      if (!isRefusal(thrown) && !isOutage(thrown))
        this.#failedDrill = { reason: asAppError(thrown).message, verified: this.#verified };
      throw thrown;
    }
  }

  /** Never throws. */
  async doWhatIsDue(clock: Pick<StoreClock, "estimateMs">): Promise<void> {
    const { cluster, notes, isEntitled, onFailed } = this.#options;
    const nowMs = clock.estimateMs();
    const noted = (): Noted => notedIn(notes(), cluster.generation, clock.estimateMs());
    if (!isEntitled() || noted().newest === undefined || !this.#isDue(nowMs)) return;
    try {
      await this.#attend(noted, nowMs);
      this.#failedCheck = undefined;
    } catch (thrown) {
      // An outage says nothing about the store's content, and `failing-checkpoints` reports it if it lasts.
      if (!isOutage(thrown)) this.#failedCheck = asAppError(thrown).message;
      onFailed("check", thrown);
    }
    if (this.fault !== undefined) return this.#checkAgain.holdOff(nowMs);
    this.#checkAgain.reset();
    this.#workAgain.reset();
  }

  get #verified(): string {
    return JSON.stringify(this.#options.notes().filter(({ level }) => level === "verified"));
  }

  #isDue(nowMs: number): boolean {
    if (this.fault !== undefined || this.#damageAtStart !== undefined) return this.#checkAgain.isOver(nowMs);
    return this.#turns.take(nowMs);
  }

  async #attend(noted: () => Noted, nowMs: number): Promise<void> {
    if (this.#damageAtStart !== undefined) this.#damage = { reason: this.#damageAtStart, base: noted().base };
    this.#damageAtStart = undefined;
    const { objects, cluster, revoked, onRecords } = this.#options;
    if (await this.#isWhole(noted(), nowMs)) await this.#testRestore(noted(), nowMs);
    if ((await this.#replace(noted(), nowMs)) && (await this.#isWhole(noted(), nowMs)))
      await this.#testRestore(noted(), nowMs);
    const kept = await keepRecords(objects, cluster.name, revoked());
    if (kept.putBack.length + kept.damaged.length > 0) onRecords(kept);
  }

  /** Notes any damage that a new host would meet, or that a waiting one has met. */
  async #isWhole({ newest = "", base }: Noted, nowMs: number): Promise<boolean> {
    const { objects, cluster } = this.#options;
    const damage = await this.#damageIn(newest).catch(async (thrown: unknown) => {
      if (isOutage(thrown)) throw thrown;
      // A write makes this agent record the store's key again.
      await objects.putIfAbsent(probeKey(cluster.name, "upkeep"), Buffer.from('{"fmt":1}'));
      return this.#damageIn(newest);
    });
    const waiting = await readWaiting(objects, cluster.name, { generation: cluster.generation, nowMs });
    // An agent learns of a new base only at its next try, and repeats its note until then.
    const isUnanswered = waiting !== undefined && waiting.triedAtMs > (partsOfId(base ?? "")?.takenAtMs ?? 0);
    const reason = damage ?? (isUnanswered ? waiting.reason : undefined);
    if (reason !== undefined) this.#recordDamage(reason, base, nowMs);
    return reason === undefined;
  }

  async #damageIn(id: string): Promise<string | undefined> {
    const { openAfresh, cluster } = this.#options;
    const objects = await openAfresh();
    if ((await objects.head(manifestKey(cluster.name, id))) === undefined) return `${id} is missing`;
    const how = { data: false, readsUpToBytes: READ_UP_TO_BYTES };
    const [first] = (await verifyCheckpoint(objects, cluster.name, id, how)).findings;
    return first && `${first.object} is ${first.problem}`;
  }

  #recordDamage(reason: string, base: string | undefined, nowMs: number): void {
    const known = this.#damage;
    if (known !== undefined && known.base === base) return;
    if (known !== undefined && nowMs - (known.replacedAtMs ??= nowMs) < FOLLOWED_WITHIN_MS) return;
    this.#damage = { reason, base };
  }

  /** Runs a test restore if one has failed, if a replacement is not verified yet, or if the newest proof is lost. */
  async #testRestore({ newest = "", base, verified }: Noted, nowMs: number): Promise<void> {
    const { objects, cluster } = this.#options;
    if (this.#damage !== undefined && this.#damage.base === base) return;
    if (this.#damage !== undefined && this.#damage.replacedAtMs === undefined) {
      this.#damage.replacedAtMs = nowMs;
      this.#workAgain.reset(); // An operator may have taken the base that this member could not.
    }
    const isVerified = base !== undefined && verified?.manifest === base;
    const isProven = isVerified && (await readProofs(objects, cluster.name, base)).size > 0;
    if (isProven) this.#damage = undefined;
    const hasFailed = this.#failedDrill?.verified === this.#verified;
    const isWanted = hasFailed || this.#damage !== undefined || (isVerified && !isProven);
    if (!isWanted || !this.#workAgain.isOver(nowMs)) return;
    try {
      await this.drill(newest);
      this.#damage = undefined;
    } catch (thrown) {
      this.#options.onFailed("drill", thrown);
      if (isDamage(thrown)) this.#recordDamage(thrown.message, base, nowMs);
      // A lack of space is found before any data moves, so each check may try again.
      if (asAppError(thrown).code === "disk-full") return;
      // Damage that is new gets its base at once.
      if (this.#damage === undefined || this.#damage.base !== base) this.#workAgain.holdOff(nowMs);
    }
  }

  /** Whether this member has taken a base in place of a damaged one. */
  async #replace({ base, verified }: Noted, nowMs: number): Promise<boolean> {
    const { objects, cluster, self: by, takeBase, onFailed } = this.#options;
    const damage = this.#damage;
    if (damage === undefined || damage.base !== base || !this.#workAgain.isOver(nowMs)) return false;
    const isReplacement = (claimedAtMs: number): boolean => (partsOfId(base ?? "")?.takenAtMs ?? 0) >= claimedAtMs;
    const ttlMs = (claimedAtMs: number): number =>
      verified?.manifest !== base && isReplacement(claimedAtMs) ? UNVERIFIED_CLAIM_TTL_MS : CLAIM_TTL_MS;
    // Each test restore that passes permits one more replacement.
    const claim = { work: "repair", period: verified?.atMs ?? 0, generation: cluster.generation, by, ttlMs } as const;
    damage.isMine ||= await claimPeriod(objects, cluster.name, claim);
    if (!damage.isMine) return false;
    try {
      await takeBase();
      return true;
    } catch (thrown) {
      this.#workAgain.holdOff(nowMs);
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

  /** A clock that was set back ends the pause. */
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
