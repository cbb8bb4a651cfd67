/**
 * Responds to the `ask` requests of another agent that subscribes to this agent's apps. A response has the requested
 * apps, this agent's status, and its lag, from which the subscriber computes the age of its data:
 *
 *     { "ask": 7, "apps": ["shop"] }   →   { "answered": 7, "lag_ms": 25, …, "apps": [ … ] }
 */
import type { AgentStatus, Answer, KnownPlace, Question } from "../wire/messages.js";
import { gatherReplies } from "./embedded-replies.js";
import { addQueueLag } from "./lag-report.js";
import type { Outbox, OutboxContext } from "./outbox.js";
import type { RecentChanges } from "./recent-changes.js";
import type { SubscriberFormats } from "./subscriber-formats.js";

type ResponderContext = Pick<OutboxContext, "options" | "topics"> & { readonly recent: RecentChanges };

/** The outcome of waiting for a write, if the request named one. */
export type WaitOutcome = Pick<Answer<never>, "waited" | "failure">;

/** The most apps that report their own lag in one response. The lag of any further app is applied to all apps. */
const LATE_MAX = 32;

export class Responder {
  readonly #context: ResponderContext;
  readonly #outbox: Outbox;
  readonly #formats: SubscriberFormats;
  // The known regions, and the drained or removed workers. Each list is sent again only when it changes.
  #lastSentRegions: readonly KnownPlace[] | undefined;
  #lastSentExcluded: readonly string[] | undefined;

  constructor(context: ResponderContext, outbox: Outbox, formats: SubscriberFormats) {
    this.#context = context;
    this.#outbox = outbox;
    this.#formats = formats;
  }

  respond({ ask: requestId, apps = [], recent: wantsRecentlyChanged }: Question, waitOutcome: WaitOutcome): void {
    const { source, clock } = this.#context.options;
    const { wholeRows: format, isLegacy } = this.#formats;
    // `owed` lists the requested apps that are too large for this response, or are not ready.
    const { replies: appsAsJson, owed } = gatherReplies(apps, format, source, this.#outbox);
    const { lag_ms: lagMs, late: lagsOfSlowApps, excluded, ...status } = source.status(format);
    const regions = source.regions?.();

    // A legacy subscriber (0.2.0) understands only `lag_ms`, so that one number must cover every delay.
    const sourceLag = { lag_ms: isLegacy ? lagMs + longestOtherDelayMs(status) : lagMs, late: lagsOfSlowApps };
    const slowAppsMax = isLegacy ? 0 : LATE_MAX;
    const totalLag = addQueueLag(sourceLag, this.#context.topics, this.#outbox, slowAppsMax, clock.monotonicMs());

    const responseJson = JSON.stringify({
      answered: requestId,
      ...status,
      ...totalLag,
      ...(regions !== this.#lastSentRegions && { regions }),
      ...(excluded !== this.#lastSentExcluded && { excluded }),
      ...(wantsRecentlyChanged === true && { recent: this.#context.recent.apps() }),
      ...(owed.length > 0 && { owed }),
      ...waitOutcome,
    });
    this.#lastSentRegions = regions;
    this.#lastSentExcluded = excluded;
    this.#outbox.pacedOutput.send(withApps(responseJson, appsAsJson));
  }
}

function longestOtherDelayMs(status: Pick<AgentStatus, "stale_ms" | "slow">): number {
  const staleReplicaMs = status.stale_ms ?? 0;
  const slowRegionsMs = (status.slow ?? []).map(([, delayMs]) => delayMs);
  return Math.max(0, staleReplicaMs, ...slowRegionsMs);
}

/** The apps are already serialised, so they are spliced in before the closing brace. */
function withApps(responseJson: string, appsAsJson: readonly string[]): string {
  return appsAsJson.length === 0 ? responseJson : `${responseJson.slice(0, -1)},"apps":[${appsAsJson.join()}]}`;
}
