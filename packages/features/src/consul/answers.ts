/**
 * Blocking queries. An answer's index moves only when its text does, so a client wakes for its own changes alone. Equal queries share one
 * text, so a change costs one computation however many clients wait.
 */
import { EventEmitter, once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { Shares } from "@patina/base";
import type { Catalog } from "@patina/view";
import { ConsulError } from "@patina/consul-protocol";
import { LRUCache } from "lru-cache";

export const defaultConsulLimits = {
  /** Beyond this, the caller with the most blocking queries gets an early answer to one, and status 429 for further ones. */
  waitingMax: 10_000,
  /** Tools ask for every listed service, so a longer list gets status 500. */
  servicesMax: 10_000,
  /** The texts used longest ago are dropped. Their clients then get one answer without a change. */
  cacheBytesMax: 64 << 20,
  /** Requests whose path and query need not be read again. Those used longest ago are dropped. */
  requestsBytesMax: 32 << 20,
} as const;

/** An answer that was slow to compute is reused for this many times as long, which leaves the agent most of its time. */
const REST_FACTOR = 10;
const SLOW_MS = 20;
/** A process that was frozen in the middle of an answer must not keep that answer for ten times as long. */
const REST_MAX_MS = 10_000;
/** Changes are collected for this long, so that a deploy does not wake clients for each machine. */
const GATHER_MS = 10;
/** Beyond this number, the apps that expired longest ago may reuse a slow answer again. */
const EXPIRED_APPS_MAX = 1000;
const ANY_APP = Symbol("any app");

export interface Question {
  /** Equal for queries with equal answers. */
  readonly key: string;
  /** The only app that the answer depends on, as the client spelt it. */
  readonly service: string | undefined;
  /** Throws if the catalog knows too little for an answer. `app` is the service in the catalog's spelling. */
  readonly check: (app: string | undefined) => void;
  readonly compute: (app: string | undefined) => unknown;
}

/** The client of a blocking query. */
export interface Waiter {
  /** Names its caller. */
  readonly share: string;
  readonly gone: AbortSignal;
}

export interface Answer {
  readonly text: string;
  /** The length of `text` in UTF-8. */
  readonly bytes: number;
  readonly index: number;
  /** The app that it is about, in the catalog's spelling. */
  readonly app: string | undefined;
}

interface Kept extends Answer {
  readonly version: number;
  readonly restsUntilMs: number;
}

export class Answers {
  readonly #catalog: Catalog;
  readonly #monotonicMs: () => number;
  readonly #changes = new EventEmitter().setMaxListeners(0);
  readonly #kept = new LRUCache<string, Kept>({
    maxSize: defaultConsulLimits.cacheBytesMax,
    sizeCalculation: ({ bytes }, key) => bytes + key.length + 200,
  });
  /** By app, the oldest version that an answer may have. */
  readonly #leastVersions = new LRUCache<string, number>({ max: EXPIRED_APPS_MAX });
  readonly #waiting = new Shares<AbortController>();
  #waits = 0;

  constructor(catalog: Catalog, monotonicMs: () => number) {
    this.#catalog = catalog;
    this.#monotonicMs = monotonicMs;
    catalog.follow((app) => {
      this.#changes.emit(eventOf(app));
      this.#changes.emit(ANY_APP);
    });
  }

  /** Consul's names ignore case. Looked up for each answer, since an app of another spelling may come or go. */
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

  /** Answers at once if the client's index is older. An index from the future, as another router may have given it, waits for the next change. */
  async after(question: Question, index: number, waitMs: number, waiter: Waiter): Promise<Answer> {
    let answer = this.#current(question);
    const first = answer.index;
    if (index < first) return answer;
    await this.#waitFor(waitMs, waiter, async (over) => {
      while (answer.index === first && !over.aborted) {
        await this.#outdated(question, answer, over).catch(() => undefined); // The time is over, or the client is gone.
        answer = this.#current(question);
      }
    });
    return answer;
  }

  /** For a blocking query whose answer never changes. */
  async waitOut(waitMs: number, waiter: Waiter): Promise<void> {
    await this.#waitFor(waitMs, waiter, async (over) => once(over, "abort"));
  }

  async #waitFor(
    waitMs: number,
    { share, gone }: Waiter,
    work: (over: AbortSignal) => Promise<unknown>,
  ): Promise<void> {
    if (gone.aborted) return;
    if (this.#waiting.size >= defaultConsulLimits.waitingMax) {
      const loser = this.#waiting.loserFor(share);
      if (loser === undefined)
        throw new ConsulError(429, `${this.#waiting.size} queries are waiting: ask another agent`);
      this.#waiting.delete(loser);
      loser.abort();
    }
    const over = new AbortController();
    // Up to a sixteenth longer, so that clients that began together do not all return together.
    const timer = setTimeout(() => over.abort(), waitMs * (1 + (this.#waits++ % 64) / 64 / 16));
    gone.addEventListener("abort", () => over.abort(), { once: true });
    this.#waiting.hold(over, share);
    try {
      await work(over.signal);
    } finally {
      this.#waiting.delete(over);
      clearTimeout(timer);
    }
  }

  async #outdated({ service }: Question, { app, version, restsUntilMs }: Kept, signal: AbortSignal): Promise<void> {
    if (version === this.#catalog.version(app))
      await once(this.#changes, service === undefined ? ANY_APP : eventOf(service), { signal });
    await delay(Math.max(GATHER_MS, restsUntilMs - this.#monotonicMs()), undefined, { signal });
  }

  #current(question: Question): Kept {
    const app = this.appOf(question);
    question.check(app);
    const [version, before] = [this.#catalog.version(app), this.#kept.get(question.key)];
    if (before?.version === version && before.app === app) return before;
    const beganMs = this.#monotonicMs();
    const leastVersion = app === undefined ? 0 : (this.#leastVersions.peek(app) ?? 0);
    if (before !== undefined && beganMs < before.restsUntilMs && before.version >= leastVersion) return before;
    const bare = JSON.stringify(question.compute(app));
    const withIndex = (index: number): Answer => {
      const text = bare.replaceAll('"ModifyIndex":0', `"ModifyIndex":${index}`);
      return { index, app, text, bytes: Buffer.byteLength(text) };
    };
    const isSame = before !== undefined && withIndex(before.index).text === before.text;
    // A name that passes to an app of another spelling must not take on that app's older version.
    const answer = isSame
      ? before
      : withIndex(before === undefined || before.app === app ? version : this.#catalog.version());
    const tookMs = this.#monotonicMs() - beganMs;
    const restMs = tookMs < SLOW_MS ? -Infinity : Math.min(REST_MAX_MS, tookMs * REST_FACTOR);
    const kept = { ...answer, app, version, restsUntilMs: beganMs + restMs };
    this.#kept.set(question.key, kept);
    return kept;
  }
}

function eventOf(app: string): string {
  return `app ${app.toLowerCase()}`;
}
