/**
 * Tracks how current a cluster's backup is, for metrics and `patina status`: the age of the newest checkpoint, and how
 * long changes have been waiting for the next one (the backlog). It works from the checkpoints that members announce in
 * the replicated database, rather than from the object store. It therefore still reports when the store has lost its
 * content or rejects writes.
 */
import { asAppError } from "@patina/base";
import { isFutureDated, partsOfId, type Proof } from "@patina/checkpoint";
import type { CheckpointStats } from "@patina/telemetry";
import type { CheckpointNote, ReplicatedDatabase } from "@patina/database";
import type { StoreClock } from "./store-clock.js";

export interface CheckpointStatusOptions {
  readonly database: Pick<ReplicatedDatabase, "digest"> & {
    readonly checkpoints: Pick<ReplicatedDatabase["checkpoints"], "list">;
  };
  readonly clock: Pick<StoreClock, "estimateMs" | "invalidate">;
  /** Reads the digest of the checkpoint that was the newest when this process started. */
  readonly digestIn: (checkpoint: string) => Promise<string>;
  /** Called if that digest cannot be read, in which case the backlog from before the start is unknown. */
  readonly onUnread: (error: unknown) => void;
}

/**
 * Failures count as a problem only above this backlog, so that a single failed attempt does not. The alert
 * `PatinaCheckpointBehind` has the same limit.
 */
const BEHIND_SECONDS_MAX = 60;

/** The backlog above which a failed attempt gives an early warning. By then the next member has had its turn. */
const REFUSED_SECONDS_MAX = 15;

/**
 * Failing bases are reported only after this time, because deltas continue meanwhile, and another member may succeed.
 */
const BASE_FAILS_FOR_MS_MAX = 15 * 60_000;

const REASON_CHARS_MAX = 400;

export class CheckpointStatus {
  readonly #database: CheckpointStatusOptions["database"];
  readonly #clock: Pick<StoreClock, "estimateMs" | "invalidate">;
  readonly #digestIn: (checkpoint: string) => Promise<string>;
  readonly #onUnread: (error: unknown) => void;
  /**
   * The id and digest of the newest checkpoint, and the time since which the data has differed from it. The id is ""
   * while no checkpoint is known, and the time is undefined while the data matches.
   */
  #covered = { manifest: "", digest: "", changedAtMs: undefined as number | undefined };
  /** The checkpoints that were dated in the future at the last measurement. */
  #datedAhead: readonly string[] = [];
  #lastDrill: Proof | undefined;
  #failures = { take: 0, drill: 0, prune: 0, check: 0 };
  /**
   * The newest checkpoint when this agent last failed to take one. The failure is obsolete once there is a newer
   * checkpoint.
   */
  #failedAfter: string | undefined;
  /** The reason for that failure. */
  #failure = "";
  /**
   * The current series of failed bases: the id of the last successful base, the time of the first failure, and the
   * latest reason.
   */
  #failedBase: { readonly after: string | undefined; readonly atMs: number; readonly reason: string } | undefined;

  constructor({ database, clock, digestIn, onUnread }: CheckpointStatusOptions) {
    this.#database = database;
    this.#clock = clock;
    this.#digestIn = digestIn;
    this.#onUnread = onUnread;
  }

  onFailed(work: "take" | "drill" | "prune" | "check", error?: unknown): void {
    this.#failures = { ...this.#failures, [work]: this.#failures[work] + 1 };
    if (work !== "take") return;
    this.#failedAfter = this.#covered.manifest;
    this.#failure = reasonOf(error);
  }

  /** Awaits a base that is being taken, and records it if it fails. The result or error is passed on. */
  async watchBase<T>(taking: Promise<T>): Promise<T> {
    try {
      return await taking;
    } catch (thrown) {
      const { code, message, hint = "" } = asAppError(thrown);
      const { after, atMs } = this.#failedBase ?? {};
      // If no base has succeeded since the previous failure, this failure continues that series.
      const sinceMs = atMs !== undefined && after === this.#newestBase ? atMs : this.#clock.estimateMs();
      // An agent that is still catching up has not really failed.
      if (code !== "not-ready")
        this.#failedBase = { after: this.#newestBase, atMs: sinceMs, reason: `${message}. ${hint}` };
      throw thrown;
    }
  }

  get #newestBase(): string | undefined {
    return this.#database.checkpoints.list().find(({ level }) => level === "base")?.manifest;
  }

  /**
   * The message for `patina status` if this agent's checkpoints have been failing for a while, and no other member has
   * stepped in.
   */
  get fault(): string | undefined {
    const failedBase = this.#failedBase;
    if (
      failedBase !== undefined &&
      failedBase.after === this.#newestBase &&
      this.#clock.estimateMs() - failedBase.atMs > BASE_FAILS_FOR_MS_MAX
    )
      return `this agent failed to write a full checkpoint, and no other agent has written one since: ${failedBase.reason}`;
    if (this.#failedAfter !== this.#covered.manifest || this.measure().behindSeconds <= BEHIND_SECONDS_MAX)
      return undefined;
    return `the backup is more than a minute behind, because checkpoints are failing: ${this.#failure}`;
  }

  /**
   * An early warning after a failed attempt, so that an operator need not wait a minute for `fault`. It clears when any
   * member takes a checkpoint.
   */
  get refusal(): string | undefined {
    if (this.#failedAfter !== this.#covered.manifest || this.measure().behindSeconds <= REFUSED_SECONDS_MAX)
      return undefined;
    return `the last checkpoint failed: ${this.#failure}`;
  }

  onDrilled(proof: Proof): void {
    this.#lastDrill = proof;
  }

  /**
   * Updates and returns the ages and the backlog. Call it regularly, because the backlog is only as precise as the
   * interval.
   */
  measure(): CheckpointStats {
    const nowMs = this.#clock.estimateMs();
    const notes = this.#notesUpTo(nowMs);
    const newest = notes
      .filter(({ level }) => level !== "verified")
      .toSorted((a, b) => a.atMs - b.atMs)
      .at(-1);
    const verified = notes.find(({ level }) => level === "verified");
    const verifiedAtMs = verified === undefined ? undefined : partsOfId(verified.manifest)?.takenAtMs;
    this.#trackBacklog(newest, nowMs);
    const { changedAtMs } = this.#covered;
    return {
      ageSeconds: secondsSince(nowMs, newest?.atMs),
      behindSeconds: changedAtMs === undefined ? 0 : secondsSince(nowMs, changedAtMs),
      verifiedAgeSeconds: secondsSince(nowMs, verifiedAtMs),
      drillSeconds: this.#lastDrill === undefined ? undefined : this.#lastDrill.tookMs / 1000,
      failures: this.#failures,
    };
  }

  /**
   * Returns the announcements that are not dated in the future. A new one from the future may mean that the store's
   * clock was set forward, so the clock is read again. Otherwise its estimate would lag for up to an hour, and every
   * checkpoint would be ignored meanwhile.
   */
  #notesUpTo(nowMs: number): CheckpointNote[] {
    const notes = this.#database.checkpoints.list();
    const ahead = notes.map(({ manifest }) => manifest).filter((manifest) => isDatedAhead(manifest, nowMs));
    if (ahead.some((manifest) => !this.#datedAhead.includes(manifest))) this.#clock.invalidate();
    this.#datedAhead = ahead;
    return notes.filter(({ manifest }) => !ahead.includes(manifest));
  }

  /**
   * Tracks when the data first differed from the newest checkpoint. A newly announced checkpoint is assumed to match
   * the current data.
   */
  #trackBacklog(newest: CheckpointNote | undefined, nowMs: number): void {
    const { manifest = "", atMs = nowMs } = newest ?? {};
    const digest = this.#database.digest();
    if (manifest !== this.#covered.manifest) {
      // The first checkpoint that this process sees may predate its start, so its real digest has to be read.
      if (this.#covered.manifest === "" && manifest !== "")
        this.#findBacklogFromBeforeStart(manifest, atMs).catch(this.#onUnread);
      this.#covered = { manifest, digest, changedAtMs: undefined };
    } else if (digest === this.#covered.digest) this.#covered.changedAtMs = undefined;
    else this.#covered.changedAtMs ??= nowMs;
  }

  /**
   * After a restart, checks whether the previous process left changes that are not backed up. They have waited at most
   * since the newest checkpoint.
   */
  async #findBacklogFromBeforeStart(manifest: string, takenAtMs: number): Promise<void> {
    const digest = await this.#digestIn(manifest);
    if (this.#covered.manifest !== manifest || digest === this.#database.digest()) return;
    this.#covered = { manifest, digest, changedAtMs: takenAtMs };
  }
}

/**
 * Reduces an error to its cause. It removes the operation and the object's name, which differ between attempts, so that
 * all agents report one cause in the same words. It also removes secrets: a store's URL never has any, but a server's
 * response may echo the signed request.
 */
function reasonOf(error: unknown): string {
  const { message, details } = asAppError(error);
  const [line = ""] = message.split("\n");
  const general = typeof details["object"] === "string" ? line.replace(/^cannot .*? in /, "cannot use ") : line;
  // The first pattern reduces a file error, such as `EACCES: permission denied, open '/x'`, to `permission denied`. The
  // other two remove secret values, and the credentials in a URL.
  return general
    .replace(/\bE[A-Z]+: ([^,]+), \w+ '.*/, "$1")
    .replaceAll(/(credential|signature|token)(=|:(?! ))[^\s&,)]+/gi, "$1$2…")
    .replaceAll(/\/\/[^/\s]+@/g, "//")
    .slice(0, REASON_CHARS_MAX);
}

/** A checkpoint with a wrong, future date does not count as the newest. */
function isDatedAhead(manifest: string, nowMs: number): boolean {
  return isFutureDated(partsOfId(manifest)?.takenAtMs ?? 0, nowMs);
}

/** Returns Infinity if the event never happened. */
function secondsSince(nowMs: number, atMs: number | undefined): number {
  return atMs === undefined ? Infinity : Math.max(0, nowMs - atMs) / 1000;
}
