/**
 * The retry policy of one stream (a watch or a live query): which agent to try next, how long to wait, and when to give
 * up. `streams.ts` reports the outcome of each connection here. A round tries each agent once, and the pause between
 * attempts grows exponentially. The stream gives up only if every agent has rejected it, which means an error that
 * retrying will not fix, such as an invalid token.
 */
import type { Agents } from "./agents.js";
import { isDenial, isSetUpWrongly, moreInformative, noAgent } from "./failure.js";
import type { PatinaError } from "./patina-error.js";
import { warnOfRetries } from "./warnings.js";

const RETRY_MIN_MS = 100;
export const RETRY_MAX_MS = 5000;
const OPEN_MAX_MS = 60_000;

export type RetryListener = (error: PatinaError) => void;

export class Reconnects {
  readonly #agents: Agents;
  readonly #onRetry: RetryListener | undefined;
  /** The agents whose latest response was a rejection. */
  readonly #rejections = new Map<string, PatinaError>();
  /** Other streams reorder the shared list of agents, so that list cannot show which agents this stream has tried. */
  readonly #failedInRound = new Set<string>();
  #hasEverOpened = false;
  /** The number of failures since the stream last received anything. */
  #failures = 0;

  constructor(agents: Agents, onRetry: RetryListener | undefined) {
    this.#agents = agents;
    this.#onRetry = onRetry;
  }

  /** Returns `forcedUrl` if there is one, and otherwise the first agent in `order` that this round has not tried. */
  chooseAgent(order: readonly string[], forcedUrl: string | undefined): string {
    const isRoundOver = this.#failedInRound.size === this.#agents.urls.length;
    if (isRoundOver) this.#failedInRound.clear();
    const url = forcedUrl ?? order.find((it) => !this.#failedInRound.has(it));
    if (url === undefined) throw noAgent();
    return url;
  }

  /** Each failure doubles the timeout, so that a live query with a slow first run still opens. */
  openTimeoutMs(firstTimeoutMs: number): number {
    return Math.min(OPEN_MAX_MS, firstTimeoutMs * 2 ** this.#failures);
  }

  noteReceived(): void {
    this.#failures = 0;
    this.#hasEverOpened = true;
    this.#rejections.clear();
    this.#failedInRound.clear();
  }

  /** `thrown` is the original exception from which `error` was made. */
  isRejection(error: PatinaError, thrown: unknown): boolean {
    const isErrorResponse = error.status >= 300;
    if (isErrorResponse) return !error.retryable;
    // A wrong certificate, or a proxy's web page, may be temporary if the stream has worked before.
    if (this.#hasEverOpened) return false;
    return isSetUpWrongly(thrown) || isDenial(error);
  }

  /** Reports a failed connection, and returns the pause before the next one. Throws once all agents have rejected. */
  noteFailure(url: string, error: PatinaError, isRejection: boolean): number {
    const agentCount = this.#agents.urls.length;
    if (isRejection) this.#rejections.set(url, error);
    else this.#rejections.delete(url);
    if (this.#rejections.size === agentCount) throw [...this.#rejections.values()].reduce(moreInformative);

    // Without `onRetry`, warn once per outage, when a whole round of the agents has not helped.
    const onRetry = this.#onRetry;
    if (onRetry !== undefined) onRetry(error);
    else if (this.#failures === agentCount) warnOfRetries(error);

    this.#agents.demote(url);
    this.#failedInRound.add(url);
    const backoffMs = Math.min(RETRY_MAX_MS, RETRY_MIN_MS * 2 ** this.#failures);
    this.#failures++;
    // A rejection must not delay trying the other agents. This cannot spin, because a round of rejections throws.
    return isRejection ? 0 : backoffMs * (0.5 + Math.random() / 2);
  }
}
