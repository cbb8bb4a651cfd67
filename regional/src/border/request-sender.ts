/**
 * Sends the requests of a region's publisher to the routers, and turns each outcome into an input for the publisher's
 * state machine. If the region was restored from a backup without this agent, routers reject the agent as replaced. For
 * a while, requests then fail without being sent.
 */
import type { BorderInput } from "@patina/border";
import type { Daemon } from "@patina/daemon";
import { systemNow } from "@patina/system";
import type { Routers } from "../routers/routers.js";
import { ReplacementBackoff } from "./replacement-backoff.js";
import type { RouterRequest } from "./router-requests.js";

interface SenderOptions {
  readonly daemon: Daemon;
  readonly routers: Routers;
  readonly beforeRequest: () => Promise<void>;
  readonly isStopped: () => boolean;
}

export class RequestSender {
  readonly #options: SenderOptions;
  readonly #replacementBackoff = new ReplacementBackoff();

  constructor(options: SenderOptions) {
    this.#options = options;
  }

  send<T>({ send, onAnswer, onFailure, failureMessage }: RouterRequest<T>): Promise<BorderInput | undefined> {
    const { routers, beforeRequest, isStopped } = this.#options;
    if (this.#replacementBackoff.isPaused(systemNow().monotonicMs)) return Promise.resolve(onFailure);
    const handleFailure = (thrown: unknown): BorderInput => {
      if (!isStopped()) this.#recordFailure(thrown, failureMessage);
      routers.noteFailure();
      return onFailure;
    };
    return beforeRequest().then(send).then(onAnswer, handleFailure);
  }

  /** Logs a failed request, and pauses further requests if the router has rejected this agent as replaced. */
  #recordFailure(thrown: unknown, failureMessage: string): void {
    const { log } = this.#options.daemon;
    const verdict = this.#replacementBackoff.onFailed(thrown, systemNow().monotonicMs);
    // Nothing is logged if a concurrent request has already reported the replacement.
    if (verdict === "other") log.warn({ err: thrown }, failureMessage);
    if (verdict === "replaced")
      log.error(
        { err: thrown },
        "a newer generation of this region publishes, and this agent no longer does: restart it to join, or stop it",
      );
  }
}
