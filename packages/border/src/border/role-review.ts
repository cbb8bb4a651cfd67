/**
 * Reviews an agent's role in publishing its region's list of apps (the "summary") to the routers. One agent is elected
 * to publish. The next few in the election's order keep a summary too, so that they can take over at once, and the rest
 * keep none. `Border` calls `review` when the `role` timer fires.
 */
import type { Now } from "@patina/base";
import type { BorderConfig } from "./config.js";
import type { EffectQueue } from "./effect-queue.js";
import { Election } from "./election.js";
import type { Outbox } from "./outbox.js";
import type { PublisherFailover } from "./publisher-failover.js";
import type { RegionView } from "./region-view.js";
import type { SummaryKeeper } from "./summary-keeper.js";

interface Components {
  readonly view: RegionView;
  readonly config: BorderConfig;
  /** Notices when the publisher's heartbeats stop reaching the routers, so that this agent can stand in. */
  readonly failover: PublisherFailover;
  readonly keeper: SummaryKeeper;
  /** Chooses the router for each request. */
  readonly outbox: Outbox;
  /** Collects requests and timers. Of each kind of timer, only the earliest counts. */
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

  /** Schedules a review. Many members often change at once, so it waits briefly, and keeps reviews `roleMs` apart. */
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
    const { hasSynced } = view;
    const schemaDefinesApps = view.definition !== undefined;
    // An agent that has not synced with its peers has incomplete data, and would withdraw apps that exist.
    const isEligible = hasSynced && schemaDefinesApps;
    if (!isEligible) failover.reset(); // It cannot stand in either, so it stops checking the publisher's heartbeats.
    const isElected = isEligible && this.#runElection(situation, now);

    // Once the publisher's heartbeat is overdue, even an agent far down the order prepares a summary.
    const mayHaveToStandIn = failover.isAlarmed;
    this.#keepSummaryIf(isElected || mayHaveToStandIn || this.#election.isAmongFirst(), now);

    if (!isEligible) {
      // Poll, because no event announces a late schema, or that an agent without peers now counts as synced.
      // The polls have no settings of their own, and borrow two other intervals.
      const { auditMs: schemaPollMs, roleMs: syncPollMs } = config;
      effects.wakeAfter("role", hasSynced ? schemaPollMs : syncPollMs, now);
    }
    effects.wakeAt("role", failover.nextCheckMs, now); // The next heartbeat check is also part of a review.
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
    effects.push({ kind: "read-standing", to: outbox.preferred });
  }

  #keepSummaryIf(isNeeded: boolean, now: Now): void {
    const { keeper } = this.#components;
    if (isNeeded) keeper.ensureSummary(now);
    else keeper.discardSummary();
  }
}
