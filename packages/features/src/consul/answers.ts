/**
 * Caches the responses of the Consul-compatible API, and implements Consul's blocking queries. In a blocking query, a
 * client sends the index of its last response, and the request waits until the response changes or a timeout passes.
 * Responses are computed from the catalog, which is the agent's in-memory list of machines.
 *
 * A response's index increases only when its text changes, so a client is not woken by changes that do not concern it.
 * Identical queries share one cached text, so a change costs one computation however many clients are waiting.
 */
import { EventEmitter, once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { FairShares } from "@patina/base";
import type { Catalog } from "@patina/view";
import { ConsulError } from "@patina/consul-protocol";
import { LRUCache } from "lru-cache";

export const defaultConsulLimits = {
  /**
   * The most blocking queries that may wait at once. At the limit, the caller with the most queries has one answered
   * early to make room for other callers, and its own further queries get status 429.
   */
  waitingMax: 10_000,
  /** A list of more services than this gets status 500, because tools go on to query every listed service. */
  servicesMax: 10_000,
  /**
   * The size of the response cache. When the least recently used response is evicted, its clients are woken once even
   * though nothing has changed for them.
   */
  cacheBytesMax: 64 << 20,
  /** The size of the cache of parsed request URLs. The least recently used entries are evicted. */
  requestsBytesMax: 32 << 20,
} as const;

/**
 * A response that took `SLOW_MS` or more to compute is reused for this multiple of its computation time, even if the
 * catalog changes. Otherwise, a large list that keeps changing would take up most of the agent's time.
 */
const REUSE_FACTOR = 10;
const SLOW_MS = 20;
/** Caps the reuse, so that a process that froze for a minute while computing does not reuse the result for ten. */
const REUSE_MAX_MS = 10_000;
/** Changes are collected for this long, so that a deploy does not wake clients for each machine. */
const GATHER_MS = 10;
/** How many apps `expire` remembers. An app that it has forgotten may get an outdated slow response again. */
const EXPIRED_APPS_MAX = 1000;
const ANY_APP = Symbol("any app");

/** A parsed read request, with the functions that produce its response. */
export interface Question {
  /** The cache key. Queries with the same key get the same response. */
  readonly key: string;
  /** The requested service as the client spelt it, or undefined if the response depends on all apps. */
  readonly service: string | undefined;
  /** Throws if the catalog knows too little for an answer. `app` is the service in the catalog's spelling. */
  readonly check: (app: string | undefined) => void;
  readonly compute: (app: string | undefined) => unknown;
}

/** The client of a blocking query. */
export interface Waiter {
  /** Identifies the caller, so that `waitingMax` can be divided fairly between callers. */
  readonly share: string;
  /** Aborts when the client disconnects. */
  readonly gone: AbortSignal;
}

export interface Answer {
  readonly text: string;
  /** The length of `text` in UTF-8. */
  readonly bytes: number;
  readonly index: number;
  /** The app that the response describes, in the catalog's spelling. */
  readonly app: string | undefined;
}

interface CachedAnswer extends Answer {
  /** The catalog's version when the response was last computed. */
  readonly version: number;
  /** Until this monotonic time, the response is reused even if the catalog has changed. See `REUSE_FACTOR`. */
  readonly reuseUntilMs: number;
}

export class Answers {
  readonly #catalog: Catalog;
  readonly #monotonicMs: () => number;
  readonly #changes = new EventEmitter().setMaxListeners(0);
  readonly #cache = new LRUCache<string, CachedAnswer>({
    maxSize: defaultConsulLimits.cacheBytesMax,
    sizeCalculation: ({ bytes }, key) => bytes + key.length + 200,
  });
  /** For each app passed to `expire`, the oldest catalog version from which a response may still be reused. */
  readonly #leastVersions = new LRUCache<string, number>({ max: EXPIRED_APPS_MAX });
  readonly #waiting = new FairShares<AbortController>();
  /** Counts all waits so far, to give each a different jitter. */
  #waits = 0;

  constructor(catalog: Catalog, monotonicMs: () => number) {
    this.#catalog = catalog;
    this.#monotonicMs = monotonicMs;
    catalog.follow((app) => {
      this.#changes.emit(eventOf(app));
      this.#changes.emit(ANY_APP);
    });
  }

  /**
   * Finds the app for the requested service, ignoring case as Consul does. The result is not cached, because an app
   * such as `Web` may appear beside `web`, or replace it.
   */
  appOf({ service }: Question): string | undefined {
    return service === undefined ? undefined : this.#catalog.appNamed(service);
  }

  /** The next answers about this app show its current state, even if they are slow to compute. */
  expire(app: string): void {
    this.#leastVersions.set(app, this.#catalog.version(app));
  }

  now(question: Question): Answer {
    return this.#current(question);
  }

  /**
   * Runs a blocking query. Returns at once if the client's index is older than the current one. Otherwise it waits for
   * the next change, even if the client's index is higher, as it can be if it came from another router.
   */
  async after(question: Question, index: number, waitMs: number, waiter: Waiter): Promise<Answer> {
    let answer = this.#current(question);
    const initialIndex = answer.index;
    if (index < initialIndex) return answer;
    await this.#waitFor(waitMs, waiter, async (waitEnded) => {
      while (answer.index === initialIndex && !waitEnded.aborted) {
        // A rejection only means that the wait has ended, which the loop's condition detects.
        await this.#untilOutdated(question, answer, waitEnded).catch(() => undefined);
        answer = this.#current(question);
      }
    });
    return answer;
  }

  /** Waits until the timeout, for a blocking query whose response never changes. */
  async waitOut(waitMs: number, waiter: Waiter): Promise<void> {
    await this.#waitFor(waitMs, waiter, async (waitEnded) => once(waitEnded, "abort"));
  }

  /**
   * Runs `work` as one of the waiting queries. Its signal aborts on the timeout, when the client disconnects, or when
   * the query is evicted to make room for another caller.
   */
  async #waitFor(
    waitMs: number,
    { share, gone }: Waiter,
    work: (waitEnded: AbortSignal) => Promise<unknown>,
  ): Promise<void> {
    if (gone.aborted) return;
    if (this.#waiting.size >= defaultConsulLimits.waitingMax) {
      const evicted = this.#waiting.itemToEvictFor(share);
      if (evicted === undefined)
        throw new ConsulError(429, `${this.#waiting.size} queries are waiting: ask another agent`);
      this.#waiting.delete(evicted);
      evicted.abort();
    }
    const waitEnded = new AbortController();
    // Add up to a sixteenth as jitter, so that clients that started together do not all time out together.
    const timer = setTimeout(() => waitEnded.abort(), waitMs * (1 + (this.#waits++ % 64) / 64 / 16));
    gone.addEventListener("abort", () => waitEnded.abort(), { once: true });
    this.#waiting.hold(waitEnded, share);
    try {
      await work(waitEnded.signal);
    } finally {
      this.#waiting.delete(waitEnded);
      clearTimeout(timer);
    }
  }

  /** Waits until the catalog is newer than the cached response, and the response may be computed again. */
  async #untilOutdated(
    { service }: Question,
    { app, version, reuseUntilMs }: CachedAnswer,
    signal: AbortSignal,
  ): Promise<void> {
    if (version === this.#catalog.version(app))
      await once(this.#changes, service === undefined ? ANY_APP : eventOf(service), { signal });
    await delay(Math.max(GATHER_MS, reuseUntilMs - this.#monotonicMs()), undefined, { signal });
  }

  /** Returns the cached response if it is current or may still be reused, and otherwise computes it again. */
  #current(question: Question): CachedAnswer {
    const app = this.appOf(question);
    question.check(app);
    const version = this.#catalog.version(app);
    const cached = this.#cache.get(question.key);
    if (cached?.version === version && cached.app === app) return cached;
    const beganMs = this.#monotonicMs();
    const leastVersion = app === undefined ? 0 : (this.#leastVersions.peek(app) ?? 0);
    // An outdated response that was slow to compute is reused for a while, unless `expire` has ruled that out.
    if (cached !== undefined && beganMs < cached.reuseUntilMs && cached.version >= leastVersion) return cached;
    // The documents are computed with a `ModifyIndex` of 0, because the index depends on whether their text has
    // changed.
    const textWithoutIndex = JSON.stringify(question.compute(app));
    const withIndex = (index: number): Answer => {
      const text = textWithoutIndex.replaceAll('"ModifyIndex":0', `"ModifyIndex":${index}`);
      return { index, app, text, bytes: Buffer.byteLength(text) };
    };
    const isSame = cached !== undefined && withIndex(cached.index).text === cached.text;
    // If the name now refers to a differently spelt app, that app's version may be lower than the previous index. Use
    // the whole catalog's version then, so that the index does not go backwards.
    const answer = isSame
      ? cached
      : withIndex(cached === undefined || cached.app === app ? version : this.#catalog.version());
    const tookMs = this.#monotonicMs() - beganMs;
    const reuseMs = tookMs < SLOW_MS ? -Infinity : Math.min(REUSE_MAX_MS, tookMs * REUSE_FACTOR);
    const kept = { ...answer, app, version, reuseUntilMs: beganMs + reuseMs };
    this.#cache.set(question.key, kept);
    return kept;
  }
}

function eventOf(app: string): string {
  return `app ${app.toLowerCase()}`;
}
