/**
 * Decides what a region publishes to the global index, and whether this agent is the publisher. Every regional agent
 * runs a `Border`, and the first live agent in rendezvous-hash order publishes. The next one takes over if the first is
 * down, or if its heartbeats do not reach the routers (`publisher-failover.ts`). Only the first few agents keep the
 * summary, which has one row per app, and they all compute the same rows from the same data.
 *
 *   changes ──► touched apps ──examine──► Summary ──transitions──► Outbox ──► a router
 *   the index, as a router has it ──audit──► Summary ──repairs───────┘
 *
 * The class does no I/O: its driver performs the returned effects, and reports their results as inputs.
 */
import { appNameProblem, isUpFor, type Now, rendezvous, unreachable, usableApi } from "@patina/base";
import type { PlacementClass, SummaryInput } from "../summary.js";
import { AuditRounds } from "./audit-rounds.js";
import { type BorderConfig, checkBorderConfig } from "./config.js";
import { Deadlines } from "./deadlines.js";
import { type PublisherState, newPublisherState } from "./publisher-state.js";
import type {
  BorderCounts,
  BorderEffect,
  BorderInput,
  BorderTimer,
  Deadline,
  IndexedRow,
  IndexSums,
} from "./messages.js";
import { Outbox } from "./outbox.js";
import { PublisherFailover } from "./publisher-failover.js";
import { seesHalf } from "./quorum.js";
import type { RegionView } from "./region-view.js";

export interface BorderOptions {
  readonly view: RegionView;
  readonly generation: number;
  /** The number of global agents; 0 for a region without a global tier. */
  readonly globals: number;
  readonly config: BorderConfig;
}

export class Border {
  readonly #view: RegionView;
  readonly #config: BorderConfig;
  readonly #generation: number;
  #hasGlobals: boolean;
  readonly #outbox: Outbox;
  readonly #failover: PublisherFailover;
  readonly #rounds: AuditRounds;
  readonly #deadlines = new Deadlines();
  /** Set only while this agent is the publisher, or among the next in line. */
  #state: PublisherState | undefined;
  /** The counters of summaries that have been discarded, so that the totals never decrease. */
  readonly #earlier = { transitions: 0, repaired: 0 };
  #effects: BorderEffect[] = [];
  #isPublishing = false;
  /** Whether the last review chose this agent as the first in the order, rather than as a stand-in for another. */
  #wasFirst = false;
  /** True until this new publisher has examined all apps. Before that, it would remove apps that it has not seen. */
  #isCatchingUp = false;
  #roleReviewedMs = -Infinity;
  #auditedMs = -Infinity;
  /** An audit or its next round was due, and waits for an answer or for the outbox. */
  #isAuditWaiting = false;

  constructor({ view, generation, globals, config }: BorderOptions) {
    checkBorderConfig(config);
    this.#view = view;
    this.#config = config;
    this.#generation = generation;
    this.#hasGlobals = globals > 0;
    this.#outbox = new Outbox(config, globals);
    this.#failover = new PublisherFailover(config, view.api);
    this.#rounds = new AuditRounds(config);
  }

  get isPublishing(): boolean {
    return this.#isPublishing;
  }

  get keepsSummary(): boolean {
    return this.#state !== undefined;
  }

  /** Touched apps that have not been examined yet. */
  get touchedCount(): number {
    return this.#state?.pending.waiting ?? 0;
  }

  get counts(): BorderCounts {
    const counts = this.#state?.summary.counts;
    const transitions = this.#earlier.transitions + (counts?.transitions ?? 0);
    const repaired = this.#earlier.repaired + (counts?.repaired ?? 0);
    const { rowsSent: published, rowsUnanswered: unanswered, size: waiting } = this.#outbox;
    return {
      transitions,
      repaired,
      published,
      unanswered,
      waiting,
      held: counts?.held ?? 0,
      audits: this.#rounds.finished,
    };
  }

  /** The apps that routers would reject, with the reasons. It is empty unless this agent keeps the summary. */
  get unpublishable(): ReadonlyMap<string, string> {
    return this.#state?.pending.unpublishable ?? new Map();
  }

  /**
   * The class that the index should have for the app, or undefined if it should have no row. Without a complete
   * summary, it is read from the region's rows.
   */
  advertised(app: string): PlacementClass | undefined {
    const known = this.#state?.summary.advertised(app);
    if (known !== undefined || this.#state?.pending.waiting === 0 || appNameProblem(app) !== undefined) return known;
    const cls = this.#view.classOf(app);
    return cls === "unreadable" ? undefined : cls;
  }

  handle(input: BorderInput, now: Now): BorderEffect[] {
    this.#dispatch(input, now);
    this.#forward(this.#outbox.flush());
    if (this.#isAuditWaiting) this.#audit(now);
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  #dispatch(input: BorderInput, now: Now): void {
    const { gatherMs, restingGatherMs, roleMs } = this.#config;
    switch (input.kind) {
      case "start":
        this.#roleReviewedMs = now.monotonicMs;
        this.#keepSummary(this.#isAmongFirst(), now);
        this.#examineApps(now);
        return this.#arm("role", roleMs, now);
      case "touched":
        if (this.#state === undefined) return;
        this.#state.pending.touch(input.apps);
        return this.#arm("look", this.#isPublishing ? gatherMs : restingGatherMs, now);
      case "look":
        return this.#examineApps(now);
      case "region-changed":
        return this.#arm("role", Math.max(gatherMs, this.#roleReviewedMs + roleMs - now.monotonicMs), now);
      case "wake":
        return this.#onWake(input.timer, now);
      case "sent":
        return this.#forward(this.#outbox.onSent());
      case "send-failed":
        return this.#forward(this.#outbox.onSendFailed());
      case "sums":
        return this.#onSums(input.sums, now);
      case "index":
        return this.#onIndex(input.rows, now);
      case "index-failed":
        return this.#onAuditFailed(now);
      case "heartbeat-failed":
      case "standing-failed":
        return this.#outbox.onUnanswered(input.to);
      case "standing":
        // A router has returned the region's last heartbeat.
        this.#failover.onLastHeartbeat(input.standing);
        return this.#reviewRole(now);
      case "globals":
        return this.#useGlobals(input.count, now);
      case "doubts":
        return this.#onWrongRows(input.apps, now);
      case "confirm-withdrawals":
        return this.#stepSummary(input, now);
      default:
        return unreachable(input);
    }
  }

  #onWake(timer: BorderTimer, now: Now): void {
    // Ignore a timer that has been cancelled or replaced.
    if ("atMs" in timer && !this.#deadlines.take(timer.kind, timer.atMs)) return;
    switch (timer.kind) {
      case "look":
        this.#reviewDefinition(now);
        return this.#examineApps(now);
      case "role":
        return this.#reviewRole(now);
      case "heartbeat":
        // Check the role again, because an agent can stop counting as caught up without any event.
        this.#reviewRole(now);
        if (!this.#isPublishing) return;
        // A stand-in skips every second heartbeat, and checks instead whether another agent is publishing.
        if (this.#failover.isListening()) this.#readLastHeartbeat();
        else this.#heartbeat();
        return this.#arm("heartbeat", this.#config.heartbeatMs, now);
      case "audit":
        return this.#audit(now);
      case "retry":
        return this.#forward(this.#outbox.onRetry());
      case "summary":
        return this.#stepSummary({ kind: "wake", timer: timer.timer }, now);
    }
  }

  /** Examines some of the touched apps. */
  #examineApps(now: Now): void {
    if (this.#state === undefined) return;
    const { pending, summary } = this.#state;
    for (const { app, class: cls } of pending.examine(this.#config.appsPerLook)) {
      // An absent app is always passed on, because it may still be among the apps beyond the region's limit.
      const hasChanged = cls === undefined || cls !== summary.classOf(app);
      if (cls === "unreadable") this.#effects.push({ kind: "unreadable", app });
      else if (hasChanged)
        this.#stepSummary({ kind: "observed", app, class: cls, highWater: this.#view.highWater(app) }, now);
    }
    if (pending.waiting > 0) return this.#arm("look", this.#config.lookAgainMs, now);
    if (this.#isCatchingUp) this.#reviewRole(now);
  }

  /** Schedules all apps for examination if the schema's definition of an app has changed. */
  #reviewDefinition(now: Now): void {
    if (this.#state === undefined) return;
    const { pending, summary } = this.#state;
    if (pending.review(summary.apps(), summary.overflow.apps())) this.#arm("look", this.#config.lookAgainMs, now);
  }

  /** Begins to build the summary from the region's data, or drops it. */
  #keepSummary(isWanted: boolean, now: Now): void {
    if (isWanted) this.#state ??= newPublisherState(this.#view, this.#generation, this.#config);
    else {
      const { transitions, repaired } = this.counts;
      Object.assign(this.#earlier, { transitions, repaired });
      this.#state = undefined;
    }
    this.#reviewDefinition(now);
  }

  /**
   * Decides whether this agent publishes. The first live agent does so only once it has caught up with its peers,
   * because with incomplete data it would withdraw apps that exist. An agent that takes over must also have examined
   * all apps first.
   */
  #reviewRole(now: Now): void {
    const { hasSynced, definition } = this.#view;
    this.#roleReviewedMs = now.monotonicMs;
    const isAble = hasSynced && definition !== undefined;
    const isItsTurn = isAble && this.#isItsTurn(now);
    if (!isAble) this.#failover.reset();
    // `isAlarmed` means that the region's heartbeat is overdue, so that this agent may soon have to stand in.
    this.#keepSummary(isItsTurn || this.#failover.isAlarmed || this.#isAmongFirst(), now);
    // Poll, because no event announces that an agent without peers now counts as caught up, or that a schema has
    // arrived late.
    if (!isAble) this.#arm("role", hasSynced ? this.#config.auditMs : this.#config.roleMs, now);
    this.#forward(this.#deadlines.arm("role", this.#failover.nextCheckMs, now));
    this.#isCatchingUp = isItsTurn && !this.#isPublishing && this.touchedCount > 0;
    if (this.#isCatchingUp) this.#arm("look", this.#config.lookAgainMs, now);
    else if (isItsTurn !== this.#isPublishing) this.#takeRole(isItsTurn, now);
  }

  /** When a standalone region gets its first routers, its publisher takes the role anew, which starts the heartbeats and an audit. */
  #useGlobals(count: number, now: Now): void {
    this.#outbox.useGlobals(count);
    if (this.#hasGlobals || count === 0) return;
    this.#hasGlobals = true;
    if (this.#isPublishing) this.#takeRole(false, now);
    this.#arm("role", this.#config.gatherMs, now);
  }

  #takeRole(publishing: boolean, now: Now): void {
    this.#isPublishing = publishing;
    this.#effects.push({ kind: "role", publishing });
    this.#stepSummary({ kind: "role", publishing }, now);
    this.#state?.indexAudit.begin();
    this.#rounds.forget();
    this.#deadlines.cancel("heartbeat");
    this.#deadlines.cancel("audit");
    if (publishing && this.#hasGlobals) this.#arm("heartbeat", this.#config.heartbeatMs, now);
    this.#heartbeat();
    this.#audit(now);
  }

  /** The node ids of this agent and of all running members. */
  #running(): string[] {
    const running = this.#view.members().filter(({ state }) => isUpFor("presence", state));
    return [this.#view.nodeId, ...running.map(({ nodeId }) => nodeId)];
  }

  /**
   * Whether this agent is among the first in the publishing order. Just after its start it has not heard from the
   * others, so it assumes that all of them are running.
   */
  #isAmongFirst(): boolean {
    const { hasSynced, nodeId } = this.#view;
    const expected = new Set([...this.#running(), ...(hasSynced ? [] : this.#view.voters())]);
    return rendezvous("border", expected).indexOf(nodeId) < this.#config.keepersMax;
  }

  /**
   * Whether this agent should publish, either as the first in the order or as a stand-in. It also requests the region's
   * last heartbeat when a check is due.
   */
  #isItsTurn(now: Now): boolean {
    const view = this.#view;
    const runningNodes = this.#running();
    const place = rendezvous("border", runningNodes).indexOf(view.nodeId);
    const reachesHalf = seesHalf(view.voters(), new Set(runningNodes));
    if (!this.#hasGlobals || (place === 0 && reachesHalf)) {
      this.#failover.reset();
      this.#wasFirst = place === 0;
      return this.#wasFirst;
    }
    // In a large region, keep publishing while the new first agent examines every app.
    const isLarge = (this.#state?.summary.appCount ?? 0) >= this.#config.handOverFromApps;
    if (this.#isPublishing && this.#wasFirst && reachesHalf && isLarge) this.#failover.handOver();
    this.#wasFirst = false;
    if (this.#failover.isCheckDue(place, now)) this.#readLastHeartbeat();
    return this.#failover.isNeeded;
  }

  #readLastHeartbeat(): void {
    this.#effects.push({ kind: "read-standing", to: this.#outbox.preferred });
  }

  #heartbeat(): void {
    if (!this.#isPublishing || !this.#hasGlobals || this.#state === undefined) return;
    const { appCount, overflow } = this.#state.summary;
    const alive = this.#view.members().filter(({ state }) => isUpFor("work", state));
    const agentUrls = [this.#view.api, ...alive.map(({ api }) => api)];
    const apis = agentUrls.flatMap((api) => usableApi(api) ?? []).slice(0, this.#config.apisMax);
    const highWater = this.#view.regionHighWater();
    const beat = { highWater, apis, agents: alive.length + 1, apps: appCount + overflow.size };
    this.#effects.push({ kind: "heartbeat", to: this.#outbox.preferred, beat });
  }

  /**
   * Starts an audit or its next round. An audit compares the index with the region's data, and repairs both missing and
   * superfluous rows. If it cannot start now, it starts as soon as possible, because only a new publisher's first audit
   * publishes what changed before it took over.
   */
  #audit(now: Now): void {
    this.#isAuditWaiting = this.#isPublishing && this.#hasGlobals;
    if (!this.#isAuditWaiting || this.#state === undefined) return;
    if (this.#rounds.underWay !== undefined || this.#outbox.isBehind) return;
    this.#isAuditWaiting = false;
    this.#auditedMs = now.monotonicMs;
    this.#state.indexAudit.onRequested(this.#outbox.apps());
    this.#effects.push(this.#rounds.request(this.#outbox.preferred, this.#state.summary));
    this.#arm("audit", this.#config.auditMs, now);
  }

  #onSums(sums: IndexSums, now: Now): void {
    if (this.#rounds.underWay?.kind !== "read-sums") return;
    if (this.#state === undefined || !this.#isPublishing) return this.#rounds.onFailed();
    const differing = this.#rounds.onSums(sums, this.#state.summary);
    if (differing !== undefined) this.#state.indexAudit.onDiffering(differing);
    // Continue unless all checksums match. An undefined result means that they must be requested again, for smaller
    // parts.
    if (differing?.wanted.length !== 0) this.#audit(now);
  }

  #onIndex(rows: readonly IndexedRow[], now: Now): void {
    const request = this.#rounds.underWay;
    // `onRows` completes the round, and returns false if the publisher has changed since the request.
    if (request?.kind !== "read-index" || !this.#rounds.onRows() || this.#state === undefined) return;
    const { pending, summary, indexAudit } = this.#state;
    const neverReadableApps = pending.unreadable.filter((app) => summary.advertised(app) === undefined);
    const round = { parts: request.parts, isLast: !this.#rounds.hasRounds };
    this.#stepSummary(
      { kind: "index", rows: indexAudit.compare(rows, neverReadableApps, now, round), parts: request.parts },
      now,
    );
    if (!round.isLast) this.#audit(now);
  }

  /** Retries at the next router, because this one may still be loading its map. */
  #onAuditFailed(now: Now): void {
    const request = this.#rounds.underWay;
    if (request !== undefined) this.#outbox.onUnanswered(request.to);
    this.#rounds.onFailed();
    this.#arm("audit", this.#config.retryMaxMs, now);
  }

  /** A router has reported wrong rows, so the next audit is brought forward to repair them. */
  #onWrongRows(apps: readonly (string | null)[], now: Now): void {
    if (!this.#isPublishing || apps.length === 0) return;
    // Null stands for the region's heartbeat row.
    if (apps.includes(null)) this.#heartbeat();
    const { reportGatherMs, reportAuditMs } = this.#config;
    this.#arm("audit", Math.max(reportGatherMs, reportAuditMs - (now.monotonicMs - this.#auditedMs)), now);
  }

  /** Passes an input to the summary, and queues the rows that it publishes or withdraws. */
  #stepSummary(input: SummaryInput, now: Now): void {
    if (this.#state === undefined) return;
    const { summary, indexAudit } = this.#state;
    for (const effect of summary.handle(input, now)) {
      if (effect.kind === "publish" || effect.kind === "withdraw") {
        const { app, highWater } = effect;
        if (this.#rounds.underWay !== undefined) indexAudit.onPublished(app);
        this.#outbox.offer({ app, class: effect.kind === "publish" ? effect.class : undefined, highWater });
      } else if (effect.kind === "wake") {
        this.#effects.push({ kind: "wake", afterMs: effect.afterMs, timer: { kind: "summary", timer: effect.timer } });
      } else this.#effects.push(effect);
    }
  }

  #arm(kind: Deadline, afterMs: number, now: Now): void {
    this.#forward(this.#deadlines.arm(kind, now.monotonicMs + afterMs, now));
  }

  #forward(effects: readonly BorderEffect[]): void {
    this.#effects.push(...effects);
  }
}
