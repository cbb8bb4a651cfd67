/**
 * Responds to the requests of another agent that subscribes to this agent's apps. A response has the requested apps,
 * this agent's status, and its lag: the time that a change takes to reach this agent, plus its wait here to be sent.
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

/** The result of waiting for a write. A request can ask this agent to respond only after that write has arrived. */
export type WaitOutcome = Pick<Answer<never>, "waited" | "failure">;

/**
 * The most apps that a response lists with their own lag, as in `late: [["shop", 920]]`. Listing a late app keeps it
 * from raising `lag_ms`, which applies to all unlisted apps.
 */
const LATE_MAX = 32;

export class Responder {
  readonly #context: ResponderContext;
  readonly #outbox: Outbox;
  readonly #formats: SubscriberFormats;
  /** The list of regions that the subscriber has. It is sent again only when it changes. */
  #lastSentRegions: readonly KnownPlace[] | undefined;
  /** The list of drained or removed workers that the subscriber has. It is sent again only when it changes. */
  #lastSentExcluded: readonly string[] | undefined;

  constructor(context: ResponderContext, outbox: Outbox, formats: SubscriberFormats) {
    this.#context = context;
    this.#outbox = outbox;
    this.#formats = formats;
  }

  respond({ ask: requestId, apps = [], recent: wantsRecentlyChanged }: Question, waitOutcome: WaitOutcome): void {
    const { source, clock } = this.#context.options;
    const { wholeRows: allColumnsFormat, isLegacy } = this.#formats;

    // Read the apps and the status from `source`, which is this agent's data. `owed` names the apps that are left out,
    // because they are too large for this response or are not ready.
    const { replies: appsAsJson, owed } = gatherReplies(apps, allColumnsFormat, source, this.#outbox);
    const { lag_ms: lagMs, late: lateApps, excluded, ...status } = source.status(allColumnsFormat);
    const regions = source.regions?.();

    // Start with the time that a change takes to reach this agent. A legacy subscriber (0.2.0) reads only `lag_ms`, so
    // that number must also cover the delays that newer subscribers read from `stale_ms`, `slow` and `late`.
    const incomingLag = { lag_ms: isLegacy ? lagMs + replicaOrRegionDelayMs(status) : lagMs, late: lateApps };
    const lateAppsMax = isLegacy ? 0 : LATE_MAX;
    // Add the time that a change waits in the shared queue (`topics`), and in this subscriber's outbox.
    const totalLag = addQueueLag(incomingLag, this.#context.topics, this.#outbox, lateAppsMax, clock.monotonicMs());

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

/** Returns the longest delay that `lag_ms` leaves out: that of this agent's stale replica, or of a slow region. */
function replicaOrRegionDelayMs(status: Pick<AgentStatus, "stale_ms" | "slow">): number {
  const staleReplicaMs = status.stale_ms ?? 0;
  const slowRegionsMs = (status.slow ?? []).map(([, delayMs]) => delayMs);
  return Math.max(0, staleReplicaMs, ...slowRegionsMs);
}

/** Adds the field `apps` to the response. The apps are already JSON, so they are inserted before the closing brace. */
function withApps(responseJson: string, appsAsJson: readonly string[]): string {
  return appsAsJson.length === 0 ? responseJson : `${responseJson.slice(0, -1)},"apps":[${appsAsJson.join()}]}`;
}
