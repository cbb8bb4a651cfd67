/**
 * Protects a link's cache from a primary whose replica is older. If a region's only healthy agent restarts, the link
 * must read from a stale one, whose rows would bring back deleted machines. For as long as a restart takes, the cached
 * apps therefore keep their state, and the stale agent supplies only the other apps.
 */
import type { Answer, AppReply } from "../wire/messages.ts";
import type { Mirror } from "./mirror.ts";
import type { HighWaterMark } from "./standing.ts";

export class NewerCache<Part> {
  readonly #mirror: Mirror<Part>;
  readonly #mark: HighWaterMark;
  #isKept = false;
  /** The primary's latest reply about each app that keeps its cached state. */
  readonly #deferred = new Map<string, { readonly reply: AppReply<Part>; readonly atMs: number }>();
  #isFullLoadDeferred = false;

  constructor(mirror: Mirror<Part>, mark: HighWaterMark) {
    this.#mirror = mirror;
    this.#mark = mark;
  }

  isNewerThan(api: string, answer: Answer<Part>, sentMs: number): boolean {
    return this.#mark.isAbove(this.#mark.standingOf(api, answer, sentMs));
  }

  /** Call it for each response of the primary. It begins or ends the protection. */
  onPrimaryAnswer(api: string, answer: Answer<Part>, sentMs: number): void {
    this.#isKept = !this.#mark.accept(this.#mark.standingOf(api, answer, sentMs), sentMs);
    if (this.#isKept) return;
    for (const { reply, atMs } of this.#deferred.values()) this.#mirror.storeReply(reply, atMs);
    if (this.#isFullLoadDeferred) this.#mirror.finishFullLoad();
    this.dropDeferred();
  }

  /** Call it before a switch, because the next primary sends every app again. */
  dropDeferred(): void {
    this.#deferred.clear();
    this.#isFullLoadDeferred = false;
  }

  storeReply(reply: AppReply<Part>, nowMs: number): void {
    const { app } = reply;
    if (this.#isKept && (this.#deferred.has(app) || this.#mirror.get(app)?.staleSinceMs !== undefined)) {
      this.#deferred.set(app, { reply, atMs: nowMs });
      return this.#mirror.storeReply({ app, failure: "its only responding agent has older data" }, nowMs);
    }
    this.#deferred.delete(app);
    this.#mirror.storeReply(reply, nowMs);
  }

  /** Deletes the cached apps that the primary has not sent, unless they may be too new for the primary to have. */
  finishFullLoad(): void {
    this.#isFullLoadDeferred = this.#isKept && this.#mirror.isWhole;
    if (!this.#isFullLoadDeferred) this.#mirror.finishFullLoad();
  }
}
