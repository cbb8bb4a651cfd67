/**
 * Tracks how current a cluster's backup is, for metrics and `patina status`: the age of the newest checkpoint, how long
 * changes have been waiting for the next checkpoint (the backlog), and this agent's failed attempts.
 *
 * Members announce each checkpoint in the replicated database (`CheckpointNote`). The status is based on those
 * announcements, so it is available even if the object store has lost its content or rejects writes.
 */
import { isFutureDated, partsOfId, type Proof } from "@patina/checkpoint";
import type { CheckpointNote, ReplicatedDatabase } from "@patina/database";
import type { CheckpointStats } from "@patina/telemetry";
import { type BacklogOptions, Backlog } from "./backlog.ts";
import { BaseFailures } from "./base-failures.ts";
import { failureReason } from "./failure-reason.ts";
import type { StoreClock } from "./store-clock.ts";

export interface CheckpointStatusOptions extends BacklogOptions {
  readonly database: Pick<ReplicatedDatabase, "digest"> & {
    readonly checkpoints: Pick<ReplicatedDatabase["checkpoints"], "list">;
  };
  readonly clock: Pick<StoreClock, "estimateMs" | "invalidate">;
}

/**
 * The backlog above which failing checkpoints count as a problem. The limit is high enough to ignore a single failed
 * attempt. The alert `PatinaCheckpointBehind` has the same limit.
 */
const BEHIND_SECONDS_MAX = 60;

/** The backlog above which a failed attempt raises a warning. By then, another member has had its turn to try. */
const REFUSED_SECONDS_MAX = 15;

export class CheckpointStatus {
  readonly #database: CheckpointStatusOptions["database"];
  readonly #clock: Pick<StoreClock, "estimateMs" | "invalidate">;
  readonly #backlog: Backlog;
  readonly #baseFailures: BaseFailures;
  /** The checkpoints that were dated in the future at the last measurement. */
  #knownFutureIds: readonly string[] = [];
  #lastDrill: Proof | undefined;
  #failures = { take: 0, drill: 0, prune: 0, check: 0 };
  /** This agent's last failure to take a checkpoint. `newestThen` is the id of the newest checkpoint at that time. */
  #failedCheckpoint: { readonly newestThen: string; readonly reason: string } | undefined;

  constructor(options: CheckpointStatusOptions) {
    this.#database = options.database;
    this.#clock = options.clock;
    this.#backlog = new Backlog(options, options.clock.estimateMs());
    this.#baseFailures = new BaseFailures(options.database.checkpoints, options.clock);
  }

  /**
   * Updates and returns the ages and the backlog. Call this method regularly, because the backlog is only as precise as
   * the interval between the calls.
   */
  measure(): CheckpointStats {
    const nowMs = this.#clock.estimateMs();
    const announcements = this.#announcementsUpTo(nowMs);
    // The level `verified` announces a successful test restore ("drill") rather than a new checkpoint.
    const newest = announcements
      .filter(({ level }) => level !== "verified")
      .toSorted((a, b) => a.atMs - b.atMs)
      .at(-1);
    const verified = announcements.find(({ level }) => level === "verified");
    // An announcement's `manifest` is the checkpoint's id, which contains the time at which it was taken.
    const verifiedAtMs = verified === undefined ? undefined : partsOfId(verified.manifest)?.takenAtMs;
    this.#backlog.update(newest, nowMs);
    const { changedAtMs, storedAtMs } = this.#backlog;
    return {
      ageSeconds: secondsSince(nowMs, newest && Math.max(newest.atMs, storedAtMs)),
      behindSeconds: changedAtMs === undefined ? 0 : secondsSince(nowMs, changedAtMs),
      verifiedAgeSeconds: secondsSince(nowMs, verifiedAtMs),
      drillSeconds: this.#lastDrill === undefined ? undefined : this.#lastDrill.tookMs / 1000,
      failures: this.#failures,
    };
  }

  onDrilled(proof: Proof): void {
    this.#lastDrill = proof;
  }

  onFailed(work: "take" | "drill" | "prune" | "check", error?: unknown): void {
    this.#failures = { ...this.#failures, [work]: this.#failures[work] + 1 };
    if (work === "take")
      this.#failedCheckpoint = { newestThen: this.#backlog.checkpointId, reason: failureReason(error) };
  }

  /** Awaits a base (full checkpoint) that is being taken, and records a failure. The result or error is passed on. */
  async trackBaseFailure<T>(taking: Promise<T>): Promise<T> {
    try {
      return await taking;
    } catch (thrown) {
      this.#baseFailures.record(thrown);
      throw thrown;
    }
  }

  /**
   * The message for `patina status` if this agent's checkpoints have been failing for a while, and no other member has
   * stepped in.
   */
  get fault(): string | undefined {
    const baseFault = this.#baseFailures.fault;
    if (baseFault !== undefined) return baseFault;
    const reason = this.#failureIfBehindBy(BEHIND_SECONDS_MAX);
    if (reason === undefined) return undefined;
    return `the backup is more than a minute behind, because checkpoints are failing: ${reason}`;
  }

  /**
   * An early warning after a failed attempt, so that an operator need not wait a minute for `fault`. It clears when any
   * member takes a checkpoint.
   */
  get failedAttemptWarning(): string | undefined {
    const reason = this.#failureIfBehindBy(REFUSED_SECONDS_MAX);
    return reason === undefined ? undefined : `the last checkpoint failed: ${reason}`;
  }

  /** Returns why this agent's last attempt failed, if the backlog exceeds `seconds`. */
  #failureIfBehindBy(seconds: number): string | undefined {
    const failure = this.#failedCheckpoint;
    // The ids differ if there is no `failure`, or if a member has taken a checkpoint since the failure.
    if (failure?.newestThen !== this.#backlog.checkpointId) return undefined;
    return this.measure().behindSeconds > seconds ? failure.reason : undefined;
  }

  /** Returns the announcements that are not dated in the future. */
  #announcementsUpTo(nowMs: number): CheckpointNote[] {
    const announcements = this.#database.checkpoints.list();
    const futureIds = announcements.map(({ manifest: id }) => id).filter((id) => isDatedAhead(id, nowMs));
    // A new announcement from the future may mean that the store's clock was set forward, so have that clock read
    // again. Otherwise `nowMs` would lag for up to an hour, and every new checkpoint would be ignored as future-dated.
    if (futureIds.some((id) => !this.#knownFutureIds.includes(id))) this.#clock.invalidate();
    this.#knownFutureIds = futureIds;
    return announcements.filter(({ manifest: id }) => !futureIds.includes(id));
  }
}

/** Whether the time in a checkpoint's id lies in the future. */
function isDatedAhead(id: string, nowMs: number): boolean {
  return isFutureDated(partsOfId(id)?.takenAtMs ?? 0, nowMs);
}

/** Returns the seconds since `atMs`, or Infinity for an event that never happened. */
function secondsSince(nowMs: number, atMs: number | undefined): number {
  return atMs === undefined ? Infinity : Math.max(0, nowMs - atMs) / 1000;
}
