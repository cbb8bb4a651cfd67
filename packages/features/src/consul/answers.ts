/**
 * Blocking queries. An answer's index moves only when its text does, so a client wakes for its own changes alone. Equal queries share one
 * text, so a change costs one computation however many clients wait.
 */
import { EventEmitter, once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import type { Catalog } from "@patina/view";
import { ConsulError } from "@patina/consul-protocol";
import { LRUCache } from "lru-cache";

export const defaultConsulLimits = {
  /** Further blocking queries get status 429. */
  waitingMax: 10_000,
  /** Tools ask for every listed service, so a longer list gets status 500. */
  servicesMax: 10_000,
  /** The texts used longest ago are dropped. Their clients then get one answer without a change. */
  cacheBytesMax: 64 << 20,
} as const;

/** An answer that was slow to compute is reused for this many times as long, which leaves the agent most of its time. */
const REST_FACTOR = 10;
const SLOW_MS = 20;
/** A process that was frozen in the middle of an answer must not keep that answer for ten times as long. */
const REST_MAX_MS = 10_000;
/** Changes are collected for this long, so that a deploy does not wake clients for each machine. */
const GATHER_MS = 10;
const ANY_APP = Symbol("any app");

export interface Question {
  /** Equal for queries with equal answers. */
  readonly key: string;
  /** The only app that the answer depends on. */
  readonly app: string | undefined;
  /** Throws if the catalog knows too little for an answer. */
  readonly check: () => void;
  readonly compute: () => unknown;
}

export interface Answer {
  readonly text: string;
  readonly index: number;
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
    sizeCalculation: ({ text }, key) => text.length + key.length + 200,
  });
  #waiting = 0;
  #waits = 0;

  constructor(catalog: Catalog, monotonicMs: () => number) {
    this.#catalog = catalog;
    this.#monotonicMs = monotonicMs;
    catalog.follow((app) => {
      this.#changes.emit(`app ${app}`);
      this.#changes.emit(ANY_APP);
    });
  }

  /** Answers at once if the client's index is older. An index from the future, as another router may have given it, waits for the next change. */
  async after(question: Question, index: number, waitMs: number, gone: AbortSignal): Promise<Answer> {
    let answer = this.#now(question);
    const first = answer.index;
    if (index < first) return answer;
    await this.#waitFor(waitMs, gone, async (over) => {
      while (answer.index === first && !over.aborted) {
        await this.#outdated(question, answer, over).catch(() => undefined); // The time is over, or the client is gone.
        answer = this.#now(question);
      }
    });
    return answer;
  }

  /** For a blocking query whose answer never changes. */
  async waitOut(waitMs: number, gone: AbortSignal): Promise<void> {
    await this.#waitFor(waitMs, gone, async (over) => once(over, "abort"));
  }

  async #waitFor(waitMs: number, gone: AbortSignal, work: (over: AbortSignal) => Promise<unknown>): Promise<void> {
    if (gone.aborted) return;
    if (this.#waiting >= defaultConsulLimits.waitingMax)
      throw new ConsulError(429, `${this.#waiting} queries are waiting: ask another agent`);
    const over = new AbortController();
    // Up to a sixteenth longer, so that clients that began together do not all return together.
    const timer = setTimeout(() => over.abort(), waitMs * (1 + (this.#waits++ % 64) / 64 / 16));
    gone.addEventListener("abort", () => over.abort(), { once: true });
    this.#waiting++;
    try {
      await work(over.signal);
    } finally {
      this.#waiting--;
      clearTimeout(timer);
    }
  }

  async #outdated({ app }: Question, { version, restsUntilMs }: Kept, signal: AbortSignal): Promise<void> {
    if (version === this.#catalog.version(app))
      await once(this.#changes, app === undefined ? ANY_APP : `app ${app}`, { signal });
    await delay(Math.max(GATHER_MS, restsUntilMs - this.#monotonicMs()), undefined, { signal });
  }

  #now({ key, app, check, compute }: Question): Kept {
    check();
    const [version, beganMs, before] = [this.#catalog.version(app), this.#monotonicMs(), this.#kept.get(key)];
    if (before !== undefined && (before.version === version || beganMs < before.restsUntilMs)) return before;
    const bare = JSON.stringify(compute());
    const withIndex = (index: number): Answer => ({
      index,
      text: bare.replaceAll('"ModifyIndex":0', `"ModifyIndex":${index}`),
    });
    const answer = before !== undefined && withIndex(before.index).text === before.text ? before : withIndex(version);
    const tookMs = this.#monotonicMs() - beganMs;
    const restMs = tookMs < SLOW_MS ? -Infinity : Math.min(REST_MAX_MS, tookMs * REST_FACTOR);
    const kept = { ...answer, version, restsUntilMs: beganMs + restMs };
    this.#kept.set(key, kept);
    return kept;
  }
}
