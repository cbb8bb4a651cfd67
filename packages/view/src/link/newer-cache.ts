/**
 * Protects a link's cache from a primary whose replica is older. If a region's only healthy agent restarts, the link
 * must read from a stale one, whose rows would bring back deleted machines. For as long as a restart takes, the cached
 * apps therefore keep their state, and the stale agent supplies only the other apps.
 */
import type { Answer, AppReply } from "../wire/messages.ts";
import type { Mirror } from "./mirror.ts";
import type { LinkOptions } from "./options.ts";
import type { Peer } from "./peer.ts";

/** A replica that is at most this much older than the cache is accepted at once, so that failovers stay quick. */
export const TOLERATED_SETBACK_MS = 5000;
/** Covers a restart, and the 15 seconds for which the restarted agent then looks for a peer with newer data. */
const KEEP_MS = 30_000;

export class NewerCache<Part> {
  readonly #mirror: Mirror<Part>;
  readonly #wouldSetBack: LinkOptions<Part>["wouldSetBack"];
  /** The last response of a healthy primary. Undefined once the cache has taken the data of a flawed one. */
  #confirmed: { readonly api: string; readonly generation: number; readonly atMs: number } | undefined;
  #isKept = false;
  /** The primary's latest reply about each app that keeps its cached state. */
  readonly #deferred = new Map<string, { readonly reply: AppReply<Part>; readonly atMs: number }>();
  #isFullLoadDeferred = false;

  constructor(mirror: Mirror<Part>, wouldSetBack: LinkOptions<Part>["wouldSetBack"]) {
    this.#mirror = mirror;
    this.#wouldSetBack = wouldSetBack;
  }

  isNewerThan({ stale_ms: staleMs }: Answer<Part>, sentMs: number): boolean {
    return staleMs !== undefined && sentMs - staleMs < (this.#confirmed?.atMs ?? -Infinity) - TOLERATED_SETBACK_MS;
  }

  /** Call it for each response of the primary. It begins or ends the protection. */
  onPrimaryAnswer(peer: Peer<Part>, answer: Answer<Part>, sentMs: number): void {
    this.#isKept = this.#shouldKeep(peer, answer, sentMs);
    if (this.#isKept) return;
    const isHealthy = !peer.isBehind && peer.problemScore === 0;
    this.#confirmed = isHealthy ? { api: peer.api, generation: answer.generation, atMs: sentMs } : undefined;
    for (const { reply, atMs } of this.#deferred.values()) this.#mirror.storeReply(reply, atMs);
    if (this.#isFullLoadDeferred) this.#mirror.finishFullLoad();
    this.dropDeferred();
  }

  #shouldKeep(peer: Peer<Part>, answer: Answer<Part>, sentMs: number): boolean {
    if (this.#wouldSetBack?.(peer.api) === true) return true;
    if (this.#confirmed === undefined) return false;
    const { api, generation, atMs } = this.#confirmed;
    // Until a restore has settled, the new generation may lack services that are running.
    if (answer.settling === true && answer.generation > generation) return sentMs - atMs < KEEP_MS;
    // The agent that filled the cache has all its data, and a restore is meant to bring back older rows.
    if (peer.api === api || answer.generation !== generation) return false;
    // A starting agent reports the age of its newest row, which in a quiet region does not mean that it lacks any.
    return !peer.isBehind && sentMs - atMs < KEEP_MS && this.isNewerThan(answer, sentMs);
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
