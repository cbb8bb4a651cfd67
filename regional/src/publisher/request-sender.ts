/**
 * One agent in each region, the publisher, tells the routers which apps the region has. This class sends its requests,
 * and turns each outcome into an input for the publisher's state machine (`PublisherInput`).
 *
 * If the region was restored from a backup without this agent, the routers reject the agent as replaced. For the next
 * minute, its requests then fail without being sent.
 */
import type { PublisherInput } from "@patina/publisher";
import type { Daemon } from "@patina/daemon";
import { systemNow } from "@patina/system";
import type { Routers } from "../routers/routers.ts";
import { ReplacementBackoff } from "./replacement-backoff.ts";
import type { RouterRequest } from "./router-requests.ts";

interface SenderOptions {
  readonly daemon: Daemon;
  readonly routers: Routers;
  /** If this throws, the request is not sent, and counts as failed. */
  readonly beforeRequest: () => Promise<void>;
  readonly isStopped: () => boolean;
}

export class RequestSender {
  readonly #options: SenderOptions;
  readonly #replacementBackoff = new ReplacementBackoff();

  constructor(options: SenderOptions) {
    this.#options = options;
  }

  /** Returns the input that `onAnswer` builds from the response, or the ready-made input `onFailure`. */
  send<T>({ send, onAnswer, onFailure, failureMessage }: RouterRequest<T>): Promise<PublisherInput | undefined> {
    const { routers, beforeRequest, isStopped } = this.#options;
    if (this.#replacementBackoff.isPaused(systemNow().monotonicMs)) return Promise.resolve(onFailure);
    const handleFailure = (thrown: unknown): PublisherInput => {
      if (!isStopped()) this.#recordFailure(thrown, failureMessage);
      routers.noteFailure(); // Refreshes the list of routers early.
      return onFailure;
    };
    return beforeRequest().then(send).then(onAnswer, handleFailure);
  }

  /** Pauses further requests if the router has rejected this agent as replaced, and logs any new failure. */
  #recordFailure(thrown: unknown, failureMessage: string): void {
    const { log } = this.#options.daemon;
    const verdict = this.#replacementBackoff.onFailed(thrown, systemNow().monotonicMs);
    // Nothing is logged if a concurrent request has already reported the replacement.
    if (verdict === "other") log.warn({ err: thrown }, failureMessage);
    if (verdict === "replaced")
      log.error(
        { err: thrown },
        "a newer generation of this region publishes, and this agent no longer does: `patina status` shows why it has not switched",
      );
  }
}
