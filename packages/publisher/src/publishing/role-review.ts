/**
 * Makes two decisions for an agent: whether it publishes its region's list of apps (the "summary") to the routers, and
 * whether it keeps a summary at all. The election ranks the agents. Normally the first agent publishes, and the next
 * few keep a summary so that they can take over at once.
 */
import type { Now } from "@patina/base";
import type { PublisherConfig } from "./config.ts";
import type { EffectQueue } from "./effect-queue.ts";
import { Election, isFitToPublish } from "./election.ts";
import type { Outbox } from "./outbox.ts";
import type { PublisherFailover } from "./publisher-failover.ts";
import type { RegionView } from "./region-view.ts";
import type { SummaryKeeper } from "./summary-keeper.ts";

interface Components {
  readonly view: RegionView;
  readonly config: PublisherConfig;
  /** Notices when the publisher's heartbeats stop reaching the routers, so that this agent can stand in. */
  readonly failover: PublisherFailover;
  readonly keeper: SummaryKeeper;
  /** Chooses the router for each request. */
  readonly outbox: Outbox;
  /** Collects requests and timers. The `role` timer calls `review`. If it is set twice, the earlier time counts. */
  readonly effects: EffectQueue;
}

interface Situation {
  readonly isPublishing: boolean;
  readonly hasRouters: boolean;
}

export class RoleReview {
  readonly #components: Components;
  readonly #election: Election;
  #roleReviewedMs = -Infinity;

  constructor(components: Components) {
    this.#components = components;
    this.#election = new Election(components.view, components.config, components.failover);
  }

  start(now: Now): void {
    this.#roleReviewedMs = now.monotonicMs;
    this.#keepSummaryIf(this.#election.isAmongFirst(), now);
  }

  /** Schedules a review after a short delay, so that one review covers many members that change at once. */
  reviewSoon(now: Now): void {
    const { config, effects } = this.#components;
    const { gatherMs: shortestDelayMs, roleMs: shortestIntervalMs } = config;
    const untilReviewAllowedMs = this.#roleReviewedMs + shortestIntervalMs - now.monotonicMs;
    effects.wakeAfter("role", Math.max(shortestDelayMs, untilReviewAllowedMs), now);
  }

  /** Returns whether this agent is elected. It also creates or discards the summary, and schedules the next review. */
  review(situation: Situation, now: Now): boolean {
    const { view, config, failover, effects } = this.#components;
    this.#roleReviewedMs = now.monotonicMs;
    const { mayPublish } = view;
    const schemaDefinesApps = view.definition !== undefined;
    // An agent with incomplete data would withdraw apps that exist.
    const isEligible = mayPublish && schemaDefinesApps;
    // An ineligible agent cannot stand in for the publisher, so it stops checking the publisher's heartbeats.
    if (!isEligible) failover.reset();
    const isElected = isEligible && this.#runElection(situation, now);

    // Once the publisher's heartbeat is overdue, even a low-ranked agent prepares a summary.
    const mayHaveToStandIn = failover.mayHaveToStandIn;
    this.#keepSummaryIf(isElected || mayHaveToStandIn || this.#election.isAmongFirst(), now);

    if (!isFitToPublish(view)) {
      // Poll, because the agent can become fit without any event: the schema may arrive late, a disk may get room, or an
      // agent without peers may come to count as synced. The two polls reuse the intervals of other settings.
      const { auditMs: schemaPollMs, roleMs: syncPollMs } = config;
      effects.wakeAfter("role", mayPublish && !schemaDefinesApps ? schemaPollMs : syncPollMs, now);
    }
    // Only a review checks the publisher's heartbeat, so schedule a review for the next check.
    effects.wakeAt("role", failover.nextCheckMs, now);
    return isElected;
  }

  #runElection(situation: Situation, now: Now): boolean {
    const appCount = this.#components.keeper.state?.summary.appCount ?? 0;
    const { isElected, isHeartbeatCheckDue } = this.#election.decide({ ...situation, appCount }, now);
    if (isHeartbeatCheckDue) this.requestLastHeartbeat();
    return isElected;
  }

  /** Asks a router for the region's last heartbeat (its "standing"), which shows whether another agent publishes. */
  requestLastHeartbeat(): void {
    const { effects, outbox } = this.#components;
    effects.push({ kind: "read-standing", to: outbox.preferredRouter });
  }

  #keepSummaryIf(isNeeded: boolean, now: Now): void {
    const { keeper } = this.#components;
    if (isNeeded) keeper.ensureSummary(now);
    else keeper.discardSummary();
  }
}
