/**
 * The age and backlog of a cluster's checkpoints, as its members know them. The object store is not asked, so a store that lost
 * its content or refuses writes shows up here.
 */
import { asAppError } from "@patina/base";
import { isFutureDated, partsOfId, type Proof } from "@patina/checkpoint";
import type { CheckpointStanding } from "@patina/telemetry";
import type { CheckpointNote, SqliteStore } from "@patina/database";
import type { StoreClock } from "./store-clock.js";

export interface CheckpointStatusOptions {
  readonly store: Pick<SqliteStore, "digest"> & { readonly checkpoints: Pick<SqliteStore["checkpoints"], "list"> };
  readonly clock: Pick<StoreClock, "estimateMs" | "doubt">;
  /** Reads the digest of the checkpoint that was the newest when this process started. */
  readonly digestIn: (checkpoint: string) => Promise<string>;
  /** That digest could not be read, so the backlog from before the start is unknown. */
  readonly onUnread: (error: unknown) => void;
}

/** As in the alert `PatinaCheckpointBehind`. One failed attempt among many is no fault. */
const BEHIND_SECONDS_MAX = 60;

/** The next member has had its turn by then. */
const REFUSED_SECONDS_MAX = 15;

/** Deltas go on meanwhile, and other members try too. */
const BASE_FAILS_FOR_MS_MAX = 15 * 60_000;

const REASON_CHARS_MAX = 400;

export class CheckpointStatus {
  readonly #store: CheckpointStatusOptions["store"];
  readonly #clock: Pick<StoreClock, "estimateMs" | "doubt">;
  readonly #digestIn: (checkpoint: string) => Promise<string>;
  readonly #onUnread: (error: unknown) => void;
  /** The digest of the newest checkpoint, and since when the data differs from it. */
  #covered = { manifest: "", digest: "", changedAtMs: undefined as number | undefined };
  /** The checkpoints that were dated in the future at the last look. */
  #datedAhead: readonly string[] = [];
  #lastDrill: Proof | undefined;
  #failures = { take: 0, drill: 0, prune: 0, check: 0 };
  /** The newest checkpoint when this agent last failed to take one. */
  #failedAfter: string | undefined;
  /** The reason for that failure. */
  #failure = "";
  /** The first of the failed bases since the newest one, and the reason of the last. */
  #failedBase: { readonly after: string | undefined; readonly atMs: number; readonly reason: string } | undefined;

  constructor({ store, clock, digestIn, onUnread }: CheckpointStatusOptions) {
    this.#store = store;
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

  /** Returns the outcome of the base. */
  async watchBase<T>(taking: Promise<T>): Promise<T> {
    try {
      return await taking;
    } catch (thrown) {
      const { code, message, hint = "" } = asAppError(thrown);
      const { after, atMs } = this.#failedBase ?? {};
      const sinceMs = atMs !== undefined && after === this.#newestBase ? atMs : this.#clock.estimateMs();
      if (code !== "not-ready")
        this.#failedBase = { after: this.#newestBase, atMs: sinceMs, reason: `${message}. ${hint}` };
      throw thrown;
    }
  }

  get #newestBase(): string | undefined {
    return this.#store.checkpoints.list().find(({ level }) => level === "base")?.manifest;
  }

  /** Set while no member replaces a base that has failed here, or changes wait for a checkpoint that this agent cannot take. */
  get fault(): string | undefined {
    const base = this.#failedBase;
    if (
      base !== undefined &&
      base.after === this.#newestBase &&
      this.#clock.estimateMs() - base.atMs > BASE_FAILS_FOR_MS_MAX
    )
      return `this agent failed to write a full checkpoint, and no other agent has written one since: ${base.reason}`;
    if (this.#failedAfter !== this.#covered.manifest || this.look().behindSeconds <= BEHIND_SECONDS_MAX)
      return undefined;
    return `the backup is more than a minute behind, because checkpoints are failing: ${this.#failure}`;
  }

  /** Set from a failed attempt until any member takes a checkpoint, so that an operator need not wait a minute to hear of it. */
  get refusal(): string | undefined {
    if (this.#failedAfter !== this.#covered.manifest || this.look().behindSeconds <= REFUSED_SECONDS_MAX)
      return undefined;
    return `the last checkpoint failed: ${this.#failure}`;
  }

  onDrilled(proof: Proof): void {
    this.#lastDrill = proof;
  }

  /** Called regularly. The interval limits how exactly the backlog is known. */
  look(): CheckpointStanding {
    const nowMs = this.#clock.estimateMs();
    const notes = this.#notesUpTo(nowMs);
    const newest = notes
      .filter(({ level }) => level !== "verified")
      .toSorted((a, b) => a.atMs - b.atMs)
      .at(-1);
    const verified = notes.find(({ level }) => level === "verified");
    const verifiedAtMs = verified === undefined ? undefined : partsOfId(verified.manifest)?.takenAtMs;
    this.#follow(newest, nowMs);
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
   * The store dates each checkpoint, so a new one from the future may mean that the store's clock was set forward. The estimate would
   * lag for up to an hour, and no checkpoint would count meanwhile.
   */
  #notesUpTo(nowMs: number): CheckpointNote[] {
    const notes = this.#store.checkpoints.list();
    const ahead = notes.map(({ manifest }) => manifest).filter((manifest) => isDatedAhead(manifest, nowMs));
    if (ahead.some((manifest) => !this.#datedAhead.includes(manifest))) this.#clock.doubt();
    this.#datedAhead = ahead;
    return notes.filter(({ manifest }) => !ahead.includes(manifest));
  }

  /** A checkpoint that appears while this process runs covers the data of about this moment. */
  #follow(newest: CheckpointNote | undefined, nowMs: number): void {
    const { manifest = "", atMs = nowMs } = newest ?? {};
    const digest = this.#store.digest();
    if (manifest !== this.#covered.manifest) {
      if (this.#covered.manifest === "" && manifest !== "") this.#compare(manifest, atMs).catch(this.#onUnread);
      this.#covered = { manifest, digest, changedAtMs: undefined };
    } else if (digest === this.#covered.digest) this.#covered.changedAtMs = undefined;
    else this.#covered.changedAtMs ??= nowMs;
  }

  /** Changes that the previous process left uncovered have waited at most since the newest checkpoint. */
  async #compare(manifest: string, takenAtMs: number): Promise<void> {
    const digest = await this.#digestIn(manifest);
    if (this.#covered.manifest !== manifest || digest === this.#store.digest()) return;
    this.#covered = { manifest, digest, changedAtMs: takenAtMs };
  }
}

/**
 * The error without the operation and the object's name, which differ at each attempt, so that all agents report one cause in the same words. A store's URL
 * never has a credential, but a server's reply may repeat the signed request.
 */
function reasonOf(error: unknown): string {
  const { message, details } = asAppError(error);
  const [line = ""] = message.split("\n");
  const general = typeof details["object"] === "string" ? line.replace(/^cannot .*? in /, "cannot use ") : line;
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

/** Infinite if it never happened. */
function secondsSince(nowMs: number, atMs: number | undefined): number {
  return atMs === undefined ? Infinity : Math.max(0, nowMs - atMs) / 1000;
}
