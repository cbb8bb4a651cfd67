/** The agents that a program has named, in the order in which to ask them, and the way to one of them. */
import { Preference } from "./preference.js";
import type { Fetch } from "./trusting-fetch.js";
import { jsonOf } from "./values.js";

export interface Ask {
  readonly path: string;
  readonly method?: string;
  /** Sent as JSON. */
  readonly body?: unknown;
  /** A body that is encoded already. `headers` has its type. */
  readonly bytes?: Uint8Array<ArrayBuffer>;
  readonly headers?: Readonly<Record<string, string>>;
}

export class Agents {
  /** The order for lists of an app. */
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

  /** The order for rows and writes. A failure replaces the list, so it does not disturb the loops of other calls. */
  get urls(): readonly string[] {
    return this.#urls;
  }

  /** Later calls ask this agent last. */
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
