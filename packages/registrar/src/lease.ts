/** Tells the agent again and again that one source's rows are true. Without that, its machines stop passing after ten seconds. */
import { setTimeout as delay } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { PatinaClient } from "@patina/api/client";
import { messageOf, printable } from "@patina/base";
import { API } from "@patina/contract";
import { isRefusal } from "./refusal.js";

const RENEW_EVERY_MS = 2000;
const ANSWER_WITHIN_MS = 4000;
/** The agent takes no more. Further failing rows have only their tag, further problems are counted, and longer texts are cut. */
const [FAILING_MAX, PROBLEMS_MAX, TEXT_CHARS_MAX] = [100, 20, 300];

export interface Statement {
  /** By the id of a row, why it is stopped. */
  readonly failing: Readonly<Record<string, string>>;
  readonly problems: readonly string[];
}

/** The same facts give the same statement, in whichever order they come. */
export function statementOf(failing: ReadonlyMap<string, string>, problems: Iterable<string>): Statement {
  const ids = [...failing.keys()].sort().slice(0, FAILING_MAX);
  const all = [...new Set([...problems].map(shortLine))].sort();
  const more = `${all.length - PROBLEMS_MAX + 1} more problems are in the log of patina register`;
  return {
    failing: Object.fromEntries(ids.map((id) => [id, shortLine(failing.get(id) ?? "")])),
    problems: all.length > PROBLEMS_MAX ? [...all.slice(0, PROBLEMS_MAX - 1), more] : all,
  };
}

export function shortLine(text: string): string {
  const line = printable(text.replaceAll(/\s+/g, " ").trim());
  return line.length <= TEXT_CHARS_MAX ? line : `${line.slice(0, TEXT_CHARS_MAX - 1).replace(/[\uD800-\uDBFF]$/, "")}…`;
}

export class Lease {
  readonly #client: PatinaClient;
  readonly #path: { readonly source: string };
  #statement: Statement | undefined;
  #hasAsked = false;
  #woken = new AbortController();

  constructor(client: PatinaClient, source: string) {
    this.#client = client;
    this.#path = { source };
  }

  /**
   * Like `vouch`, but the first call waits for the agent: rows that never had a lease would pass for ever. Throws if the agent is
   * unavailable.
   */
  async take(statement: Statement): Promise<void> {
    if (!this.#hasAsked) {
      await this.#send(statement).catch((thrown: unknown) => {
        if (!isRefusal(thrown)) throw thrown; // The next renewal reports a refusal.
      });
    }
    this.#hasAsked = true;
    this.vouch(statement);
  }

  /** Undefined while nobody knows whether the rows are true. */
  vouch(statement: Statement | undefined): void {
    if (isDeepStrictEqual(statement, this.#statement)) return;
    this.#statement = statement;
    this.#woken.abort();
  }

  /** Sends nothing at its end, so that a restart drops no traffic. `onRenewal` gets the reason of a failure. */
  async run(stop: AbortSignal, onRenewal: (failure: string | undefined) => void): Promise<void> {
    stop.addEventListener("abort", () => this.#woken.abort());
    while (!stop.aborted) {
      const { signal } = (this.#woken = new AbortController());
      const pause = delay(RENEW_EVERY_MS, undefined, { signal }).catch(() => undefined); // There is news.
      if (this.#statement !== undefined) onRenewal(await this.#send(this.#statement).then(() => undefined, messageOf));
      await pause;
    }
  }

  async #send(body: Statement): Promise<void> {
    await this.#client.call(API.renewRegistrar, { path: this.#path, body, timeoutMs: ANSWER_WITHIN_MS });
  }

  async end(): Promise<void> {
    await this.#client.call(API.forgetRegistrar, { path: this.#path });
  }
}
