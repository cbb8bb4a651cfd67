/**
 * Holds the agents that were passed to `connect`, in the order in which the client tries them, and sends an HTTP
 * request to one of them. An agent that fails moves to the end. There are two orders: reads and writes of rows stay
 * with the agent that last worked, while app lookups return to a preferred agent once it has recovered.
 */
import type { Fetch } from "./trusting-fetch.ts";
import { jsonOf } from "./values.ts";

/** An HTTP request that can be sent to any agent. */
export interface Ask {
  readonly path: string;
  readonly method?: string;
  /** A body to be sent as JSON. */
  readonly body?: unknown;
  /** A body that is already encoded. Set its content type in `headers`. */
  readonly bytes?: Uint8Array<ArrayBuffer>;
  readonly headers?: Readonly<Record<string, string>>;
}

/** The pause before each trial of an agent that has failed. */
export const TRIAL_EVERY_MS = 2000;
/** A trial's timeout, which also limits how long it can keep a finished process from exiting. */
export const TRIAL_WITHIN_MS = 5000;
/** The retry time of an agent whose trial is running. It is never due, so other calls start no second trial. */
const TRIAL_RUNNING = Infinity;

export class Agents {
  /** The order for app lookups. */
  readonly preference: Preference;
  readonly #token: string | undefined;
  readonly #fetch: Fetch;
  #urls: readonly string[];

  constructor(urls: readonly string[], token: string | undefined, fetch: Fetch) {
    this.#urls = [...new Set(urls.map((url) => url.replace(/\/$/, "")))];
    this.preference = new Preference(this.#urls);
    this.#token = token;
    this.#fetch = fetch;
  }

  /**
   * The order for reading and writing rows. A failure replaces the array instead of modifying it, so that other calls
   * can keep iterating over it.
   */
  get urls(): readonly string[] {
    return this.#urls;
  }

  /** Moves a failed agent to the end of the order for later calls. */
  demote(failed: string): void {
    this.preference.noteFailure(failed);
    this.#urls = [...this.#urls.filter((url) => url !== failed), ...this.#urls.filter((url) => url === failed)];
  }

  async fetch(url: string, ask: Ask, signal: AbortSignal): Promise<Response> {
    const { path, method = "GET", body, bytes, headers } = ask;
    const fetch = this.#fetch; // Browsers refuse a `fetch` that is called as a method.
    return fetch(url + path, {
      method,
      signal,
      headers: {
        ...(body === undefined ? {} : { "content-type": "application/json" }),
        ...(this.#token === undefined ? {} : { authorization: `Bearer ${this.#token}` }),
        ...headers,
      },
      ...(body === undefined ? {} : { body: jsonOf(body) }),
      ...(bytes === undefined ? {} : { body: bytes }),
    });
  }
}

/**
 * Decides the order in which the client asks agents for an app's endpoint list. Each agent sorts regions by their
 * distance from itself, so after a failover the client should return to the first agent that the user listed. No call
 * waits to find out whether that agent is back. A background request, called a trial, checks instead.
 */
class Preference {
  /** The agents' URLs, in the user's order. */
  readonly userOrder: readonly string[];
  /** When each failed agent may be tried again, in the order of their failures. */
  readonly #failed = new Map<string, number>();

  constructor(userOrder: readonly string[]) {
    this.userOrder = userOrder;
  }

  /** The agents in the user's order, except that failed agents come last. */
  get urls(): readonly string[] {
    return [...this.userOrder.filter((url) => !this.#failed.has(url)), ...this.#failed.keys()];
  }

  noteFailure(url: string): void {
    this.#failed.delete(url);
    this.#failed.set(url, performance.now() + TRIAL_EVERY_MS);
  }

  noteAnswer(url: string): void {
    this.#failed.delete(url);
  }

  /** Whether an agent that is listed before this one is believed to be working. */
  hasWorkingAgentBefore(url: string): boolean {
    return this.before(url).some((better) => !this.#failed.has(better));
  }

  /**
   * Runs trials of the failed agents that are listed before this one. Each agent has at most one trial at a time,
   * across all calls.
   */
  async retryFailedAgentsBefore(url: string, isWorking: (url: string) => Promise<boolean>): Promise<void> {
    const due = this.before(url).filter((better) => {
      const retryAtMs = this.#failed.get(better);
      return retryAtMs !== undefined && retryAtMs <= performance.now();
    });
    const trials = due.map(async (better) => {
      this.#failed.set(better, TRIAL_RUNNING);
      if (await isWorking(better).catch(() => false)) this.noteAnswer(better);
      // Another call may have had a response from the agent meanwhile, in which case it no longer counts as failed.
      else if (this.#failed.has(better)) this.#failed.set(better, performance.now() + TRIAL_EVERY_MS);
    });
    await Promise.all(trials);
  }

  /** The agents that are listed before this one. */
  before(url: string): readonly string[] {
    return this.userOrder.slice(0, this.userOrder.indexOf(url));
  }
}
