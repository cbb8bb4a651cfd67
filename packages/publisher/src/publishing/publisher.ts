/**
 * Publishes a region's list of apps (the "summary") to the global index, which is kept by servers called routers. Every
 * regional agent runs a `Publisher`, but only one elected agent, the publisher, sends index rows and heartbeats. The next
 * few agents in line keep a summary too, so that they can take over at once.
 *
 * The class does no I/O. Its driver passes each event to `handle`, performs the returned requests and timers (effects),
 * and reports their results as further events. For example:
 *
 * 1. `shop` gets its first machine. The driver reports `shop` as `touched`, and `handle` sets the timer `look`.
 * 2. The timer fires. `handle` examines `shop`: it reads the app from the database into the summary.
 * 3. The summary has changed, so `handle` returns a request that sends the app's index row to a router.
 */
import { type Now, unreachable } from "@patina/base";
import type { PlacementClass } from "../rows.ts";
import { AuditRounds } from "./audit-rounds.ts";
import { type PublisherConfig, checkPublisherConfig } from "./config.ts";
import type { PublisherCounts, PublisherEffect, PublisherInput, PublisherTimer } from "./messages.ts";
import { Outbox } from "./outbox.ts";
import { PublisherFailover } from "./publisher-failover.ts";
import type { RegionView } from "./region-view.ts";
import { Auditor } from "./auditor.ts";
import { EffectQueue } from "./effect-queue.ts";
import { heartbeatOf } from "./heartbeat.ts";
import { RoleReview } from "./role-review.ts";
import { SummaryKeeper } from "./summary-keeper.ts";

export interface PublisherOptions {
  readonly view: RegionView;
  /** Increases with each restore of the region, so that index rows from before a restore can be recognised. */
  readonly generation: number;
  /** The number of routers; 0 for a standalone region. */
  readonly globals: number;
  readonly config: PublisherConfig;
}

export class Publisher {
  readonly #view: RegionView;
  readonly #config: PublisherConfig;
  /** Sends index rows, and chooses the router for each request. */
  readonly #outbox: Outbox;
  /** Notices when the publisher's heartbeats stop reaching the routers, so that another agent can stand in. */
  readonly #failover: PublisherFailover;
  /** Tracks the progress of the running audit, and counts the finished audits. */
  readonly #rounds: AuditRounds;
  /** Collects what `handle` will return. `wakeAfter` sets a named timer, which comes back to `#onTimer`. */
  readonly #effects = new EffectQueue();
  /** Decides whether this agent is elected, and whether it needs to keep a summary. */
  readonly #role: RoleReview;
  /**
   * Holds the summary, and puts changed rows in the outbox. Its `state` is undefined if this agent keeps no summary.
   */
  readonly #keeper: SummaryKeeper;
  /** Runs the audits, which regularly compare the index with the summary, and repair the index. */
  readonly #auditor: Auditor;
  #isPublishing = false;
  /** This agent is elected, but must complete its summary before it publishes. */
  #isCatchingUp = false;
  /** Whether the replica could lack running apps when this was last checked. */
  #isWithholdingWithdrawals = false;

  constructor({ view, generation, globals, config }: PublisherOptions) {
    checkPublisherConfig(config);
    this.#view = view;
    this.#config = config;
    this.#outbox = new Outbox(config, globals);
    this.#failover = new PublisherFailover(config, view.api);
    this.#rounds = new AuditRounds(config);
    this.#keeper = new SummaryKeeper(view, generation, config, this.#outbox, this.#rounds, this.#effects);
    this.#keeper.hasRouters = globals > 0;
    this.#role = new RoleReview({
      view,
      config,
      failover: this.#failover,
      keeper: this.#keeper,
      outbox: this.#outbox,
      effects: this.#effects,
    });
    this.#auditor = new Auditor(config, this.#keeper, this.#outbox, this.#rounds, this.#effects);
  }

  handle(input: PublisherInput, now: Now): PublisherEffect[] {
    this.#dispatch(input, now);
    this.#effects.pushAll(this.#outbox.flush());
    this.#auditor.resumeIfWaiting(now);
    return this.#effects.drain();
  }

  #dispatch(input: PublisherInput, now: Now): void {
    switch (input.kind) {
      case "start":
        return this.#start(now);
      case "touched": // These apps' rows have changed in the region's database.
        return this.#scheduleExamination(input.apps, now);
      case "look": // Examine the touched apps without waiting for the timer.
        return this.#examineApps(now);
      case "region-changed": // Something has happened that may affect the election, such as a member's failure.
        return this.#role.reviewSoon(now);
      case "wake":
        return this.#onTimer(input.timer, now);

      // The results of requests to a router.
      case "sent":
        return this.#effects.pushAll(this.#outbox.onSent());
      case "send-failed":
        return this.#effects.pushAll(this.#outbox.onSendFailed());
      case "sums": // An audit first fetches the index's checksums, and then the rows of the parts that differ.
        return this.#auditor.onSums(input.sums, now);
      case "index":
        return this.#auditor.onIndex(input.rows, now);
      case "index-failed":
        return this.#auditor.onAuditFailed(now);
      case "standing": // The region's last heartbeat, which shows whether another agent is publishing.
        this.#failover.onLastHeartbeat(input.standing);
        return this.#startOrStopPublishing(now);
      case "standing-failed":
      case "heartbeat-failed":
        return this.#outbox.failOverFrom(input.to);

      // Other news about the routers, and operators' commands.
      case "globals":
        return this.#onRouterCount(input.count, now);
      case "doubts":
        return this.#onWrongRows(input.apps, now);
      case "confirm-withdrawals":
        // When many apps vanish at once, their rows stay in the index. An operator has now allowed the removal.
        return this.#keeper.stepSummary(input, now);
      default:
        return unreachable(input);
    }
  }

  #onTimer(timer: PublisherTimer, now: Now): void {
    // Ignore a timer that has been cancelled or replaced.
    if ("atMs" in timer && !this.#effects.acceptTimer(timer.kind, timer.atMs)) return;
    switch (timer.kind) {
      case "look":
        // Users define in SQL which rows make up an app. If that SQL has changed, all apps count as touched.
        this.#keeper.queueAllAppsIfRedefined(now);
        return this.#examineApps(now);
      case "role":
        return this.#startOrStopPublishing(now);
      case "heartbeat":
        return this.#onHeartbeatDue(now);
      case "audit":
        return this.#auditor.audit(now);
      case "retry":
        return this.#effects.pushAll(this.#outbox.onRetry());
      case "summary": // A timer that the summary has set for itself.
        return this.#keeper.stepSummary({ kind: "wake", timer: timer.timer }, now);
    }
  }

  #start(now: Now): void {
    this.#reviewWithdrawals(now);
    this.#role.start(now);
    this.#examineApps(now);
    this.#effects.wakeAfter("role", this.#config.roleMs, now);
  }

  /** Queues the touched apps for the `look` timer, so that a burst of changes is examined together. */
  #scheduleExamination(changedApps: readonly string[], now: Now): void {
    if (this.#keeper.state === undefined) return;
    this.#keeper.state.pending.touch(changedApps);
    // An agent that is not publishing waits longer, because nobody needs its summary yet.
    const delayMs = this.#isPublishing ? this.#config.gatherMs : this.#config.restingGatherMs;
    this.#effects.wakeAfter("look", delayMs, now);
  }

  /** Reads one batch of the touched apps from the database into the summary, and schedules the next batch. */
  #examineApps(now: Now): void {
    if (!this.keepsSummary) return;
    this.#keeper.examineSomeApps(now);
    if (this.touchedCount > 0) return this.#effects.wakeAfter("look", this.#config.lookAgainMs, now);
    // The summary is now complete, so a newly elected agent can start publishing.
    if (this.#isCatchingUp) this.#startOrStopPublishing(now);
  }

  /** Runs the election, and acts on the result. */
  #startOrStopPublishing(now: Now): void {
    this.#reviewWithdrawals(now);
    const isElected = this.#role.review({ isPublishing: this.#isPublishing, hasRouters: this.#hasRouters }, now);
    // A newly elected agent first examines all touched apps. Otherwise, its summary could lack a running app, and its
    // first audit would remove that app from the index.
    this.#isCatchingUp = isElected && !this.#isPublishing && this.touchedCount > 0;
    if (this.#isCatchingUp) this.#effects.wakeAfter("look", this.#config.lookAgainMs, now);
    else if (isElected !== this.#isPublishing) this.#setPublishing(isElected, now);
  }

  /** Makes up for the withheld withdrawals once the replica has all apps. No event reports that, so this polls. */
  #reviewWithdrawals(now: Now): void {
    const wasWithholding = this.#isWithholdingWithdrawals;
    this.#isWithholdingWithdrawals = this.#view.mayLackApps === true;
    if (this.#isWithholdingWithdrawals) return this.#effects.wakeAfter("role", this.#config.roleMs, now);
    if (!wasWithholding) return;
    this.#keeper.state?.pending.queuePostponed();
    this.#effects.wakeAfter("look", this.#config.lookAgainMs, now);
    if (this.#isPublishing) this.#auditor.auditSoon(now);
  }

  #setPublishing(publishing: boolean, now: Now): void {
    this.#isPublishing = publishing;
    // Tell both the driver and the summary, which is a state machine of its own.
    this.#effects.push({ kind: "role", publishing });
    this.#keeper.stepSummary({ kind: "role", publishing }, now);
    this.#auditor.reset({ isEnabled: publishing && this.#hasRouters });
    this.#effects.cancelTimer("heartbeat");
    if (publishing && this.#hasRouters) this.#effects.wakeAfter("heartbeat", this.#config.heartbeatMs, now);
    // A new publisher sends a heartbeat and audits at once. Both calls do nothing unless it publishes to routers.
    this.#sendHeartbeat();
    this.#auditor.audit(now);
  }

  /** Sends the regular heartbeat, which tells a router that the region is alive, and where its agents are. */
  #onHeartbeatDue(now: Now): void {
    // Run the election first. A publisher must stop if it falls out of sync with its peers, and no event reports that.
    this.#startOrStopPublishing(now);
    if (!this.#isPublishing) return;
    // A stand-in must notice when the regular publisher returns, but its own heartbeats would overwrite that
    // publisher's. Every second time, a stand-in therefore reads the region's last heartbeat instead of sending.
    if (this.#failover.shouldCheckInsteadOfHeartbeat()) this.#role.requestLastHeartbeat();
    else this.#sendHeartbeat();
    this.#effects.wakeAfter("heartbeat", this.#config.heartbeatMs, now);
  }

  #sendHeartbeat(): void {
    if (!this.#isPublishing || !this.#hasRouters || this.#keeper.state === undefined) return;
    const beat = heartbeatOf(this.#view, this.#keeper.state.summary, this.#config.apisMax);
    this.#effects.push({ kind: "heartbeat", to: this.#outbox.preferredRouter, beat });
  }

  /** Records the number of routers. */
  #onRouterCount(count: number, now: Now): void {
    this.#outbox.resetRouters(count);
    if (this.#hasRouters || count === 0) return;
    this.#keeper.hasRouters = true;
    // A standalone region has got its first routers. Heartbeats and audits begin only when an agent starts to publish,
    // so the publisher steps down, and the election runs again.
    if (this.#isPublishing) this.#setPublishing(false, now);
    this.#keeper.discardSummary(); // It is empty, so its first audit would withdraw every app.
    this.#effects.wakeAfter("role", this.#config.gatherMs, now);
  }

  /** Handles a router's report of wrong rows by bringing the next audit forward. */
  #onWrongRows(apps: readonly (string | null)[], now: Now): void {
    if (!this.#isPublishing || apps.length === 0) return;
    // Null stands for the region's heartbeat row.
    if (apps.includes(null)) this.#sendHeartbeat();
    this.#auditor.auditSoon(now);
  }

  get #hasRouters(): boolean {
    return this.#keeper.hasRouters;
  }

  get isPublishing(): boolean {
    return this.#isPublishing;
  }

  get keepsSummary(): boolean {
    return this.#keeper.state !== undefined;
  }

  /** Whether the summary has each app's last class. Without routers, it has none. */
  get remembersClasses(): boolean {
    return this.keepsSummary && this.#hasRouters;
  }

  /** Touched apps that have not been examined yet. */
  get touchedCount(): number {
    return this.#keeper.state?.pending.waiting ?? 0;
  }

  get counts(): PublisherCounts {
    const { transitions, repaired, held } = this.#keeper.counts;
    const { rowsSent: published, rowsUnanswered: unanswered, size: waiting } = this.#outbox;
    return { transitions, repaired, published, unanswered, waiting, held, audits: this.#rounds.finished };
  }

  /** The apps that routers would reject, with the reasons. It is empty unless this agent keeps the summary. */
  get unpublishable(): ReadonlyMap<string, string> {
    return this.#keeper.state?.pending.unpublishable ?? new Map();
  }

  /**
   * Whether the index should list the app as `serving`, as `standby`, or not at all (undefined).
   */
  advertised(app: string): PlacementClass | undefined {
    return this.#keeper.advertisedClassOf(app);
  }
}
