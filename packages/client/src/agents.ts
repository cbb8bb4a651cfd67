/**
 * Holds the agents that were passed to `connect`, in the order in which the client tries them, and sends an HTTP
 * request to one of them. An agent that fails moves to the end. There are two orders: reads and writes of rows stay
 * with the agent that last worked, while app lookups return to a preferred agent once it has recovered.
 */
import { Preference } from "./preference.js";
import type { Fetch } from "./trusting-fetch.js";
import { jsonOf } from "./values.js";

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
