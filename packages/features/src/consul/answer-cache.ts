/**
 * Caches the responses of the Consul-compatible API. They are computed from the catalog, the agent's in-memory list of
 * machines, whose version rises with each change. Identical queries share one cached text, so a change costs one
 * computation however many clients are waiting.
 *
 * A response's Consul index is the catalog version at which its text last changed. If version 8 gives the same text as
 * version 7, the index stays 7, so a blocking query is not woken by a change that does not concern it.
 */
import type { Catalog } from "@patina/view";
import { LRUCache } from "lru-cache";
import { defaultConsulLimits } from "./limits.ts";

/**
 * A response that took `SLOW_MS` or more to compute is reused for this multiple of its computation time, even if the
 * catalog changes. Otherwise, a large list that keeps changing would take up most of the agent's time.
 */
const REUSE_FACTOR = 10;
const SLOW_MS = 20;
/** Caps the reuse, so that a process that froze for a minute while computing does not reuse the result for ten. */
const REUSE_MAX_MS = 10_000;
const NEVER_REUSED = -Infinity;
/** How many apps `expire` remembers. An app that it has forgotten may get an outdated slow response again. */
const EXPIRED_APPS_MAX = 1000;

/** A parsed read request, with the functions that produce its response. */
export interface Question {
  /** The cache key. Queries with the same key get the same response. */
  readonly key: string;
  /** The requested service as the client spelt it, or undefined if the response depends on all apps. */
  readonly service: string | undefined;
  /** Throws if the catalog knows too little to respond. `app` is the service in the catalog's spelling. */
  readonly assertAnswerable: (app: string | undefined) => void;
  readonly compute: (app: string | undefined) => unknown;
}

export interface Answer {
  readonly text: string;
  /** The length of `text` in UTF-8. */
  readonly bytes: number;
  readonly index: number;
  /** The app that the response describes, in the catalog's spelling. */
  readonly app: string | undefined;
}

export interface CachedAnswer extends Answer {
  /** The version of the response's app when it was last computed. Without an app, it is the whole catalog's version. */
  readonly version: number;
  /** The monotonic time at which the response was last computed. */
  readonly computedMs: number;
  /** Until this monotonic time, the response is reused even if the catalog has changed. See `REUSE_FACTOR`. */
  readonly reuseUntilMs: number;
}

export class AnswerCache {
  readonly #catalog: Catalog;
  readonly #monotonicMs: () => number;
  readonly #cache = new LRUCache<string, CachedAnswer>({
    maxSize: defaultConsulLimits.cacheBytesMax,
    sizeCalculation: ({ bytes }, key) => bytes + key.length + 200,
  });
  /** For each app passed to `expire`, the oldest catalog version from which a response may still be reused. */
  readonly #leastVersions = new LRUCache<string, number>({ max: EXPIRED_APPS_MAX });

  constructor(catalog: Catalog, monotonicMs: () => number) {
    this.#catalog = catalog;
    this.#monotonicMs = monotonicMs;
  }

  /** Returns the cached response if it is current or may still be reused, and otherwise computes it again. */
  get(question: Question, app: string | undefined): CachedAnswer {
    const version = this.#catalog.version(app);
    const cached = this.#cache.get(question.key);
    if (cached?.version === version && cached.app === app) return cached;
    const beganMs = this.#monotonicMs();
    if (cached !== undefined && this.#mayReuseOutdated(cached, app, beganMs)) return cached;

    const answer = this.#compute(question, app, version, cached);
    const tookMs = this.#monotonicMs() - beganMs;
    const reuseUntilMs = tookMs < SLOW_MS ? NEVER_REUSED : beganMs + Math.min(REUSE_MAX_MS, tookMs * REUSE_FACTOR);
    const entry = { ...answer, app, version, computedMs: beganMs, reuseUntilMs };
    this.#cache.set(question.key, entry);
    return entry;
  }

  /** Makes the next responses about this app show its current state, even if they are slow to compute. */
  expire(app: string): void {
    this.#leastVersions.set(app, this.#catalog.version(app));
  }

  #mayReuseOutdated(cached: CachedAnswer, app: string | undefined, nowMs: number): boolean {
    const leastVersion = app === undefined ? 0 : (this.#leastVersions.peek(app) ?? 0);
    return nowMs < cached.reuseUntilMs && cached.version >= leastVersion;
  }

  #compute(question: Question, app: string | undefined, version: number, previous: Answer | undefined): Answer {
    // The documents are computed with a `ModifyIndex` of 0, because the index depends on whether their text has
    // changed.
    const textWithoutIndex = JSON.stringify(question.compute(app));
    const withIndex = (index: number): Answer => {
      const text = textWithoutIndex.replaceAll('"ModifyIndex":0', `"ModifyIndex":${index}`);
      return { index, app, text, bytes: Buffer.byteLength(text) };
    };
    if (previous === undefined) return withIndex(version);
    const isUnchanged = withIndex(previous.index).text === previous.text;
    if (isUnchanged) return previous;
    if (previous.app === app) return withIndex(version);
    // The name now means another app, such as `Web` instead of `web`, whose version may be lower than the previous
    // index. Use the whole catalog's version, so that the index does not go backwards.
    return withIndex(this.#catalog.version());
  }
}
