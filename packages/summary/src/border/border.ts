/**
 * The border of a region decides what to publish to the global tier, and which agent does it. Every agent of the region runs
 * one and computes the same rows from the same data. The first agent in rendezvous order publishes. The next one takes over
 * when the first is down, or when the global tier does not hear from it (`publisher-failover.ts`).
 *
 *   changes ──► touched apps ──look──► Summary ──transitions──► Outbox ──► a global agent
 *   the index, as a global agent has it ──audit──► Summary ──repairs──────┘
 *
 * This class is pure: the driver performs the effects and reports their results.
 */
import { type Now, rendezvous, unreachable, usableApi } from "@patina/base";
import { type PlacementClass, Summary, type SummaryInput } from "../summary.js";
import { type BorderConfig, checkBorderConfig } from "./config.js";
import { IndexAudit } from "./index-audit.js";
import type { BorderCounts, BorderEffect, BorderInput, BorderTimer, IndexedRow } from "./messages.js";
import { Outbox, type OutboxEffect } from "./outbox.js";
import { PendingApps } from "./pending-apps.js";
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
  readonly #hasGlobals: boolean;
  readonly #summary: Summary;
  readonly #outbox: Outbox;
  readonly #failover: PublisherFailover;
  readonly #pending: PendingApps;
  readonly #indexAudit: IndexAudit;
  #effects: BorderEffect[] = [];
  #lookAtMs: number | undefined;
  #isLoaded = false;
  #isPublishing = false;
  /** True until this new publisher has examined all apps. Before that, it would remove apps that it has not seen. */
  #isCatchingUp = false;
  #isAuditDue = false;
  #auditedMs = -Infinity;

  constructor({ view, generation, globals, config }: BorderOptions) {
    checkBorderConfig(config);
    this.#view = view;
    this.#config = config;
    this.#hasGlobals = globals > 0;
    this.#pending = new PendingApps(view);
    this.#summary = new Summary(config.summary);
    this.#outbox = new Outbox(config, globals);
    this.#failover = new PublisherFailover(config, view.api);
    this.#indexAudit = new IndexAudit({ view, summary: this.#summary, generation, config });
  }

  get isPublishing(): boolean {
    return this.#isPublishing;
  }

  /** Touched apps that have not been examined yet. */
  get touchedCount(): number {
    return this.#pending.waiting;
  }

  get counts(): BorderCounts {
    const { transitions, repaired, held } = this.#summary.counts;
    const { rowsSent: published, rowsUnanswered: unanswered, size: waiting } = this.#outbox;
    return { transitions, repaired, published, unanswered, waiting, held };
  }

  /** Apps that the global tier would refuse, with the reasons. */
  get unpublishable(): ReadonlyMap<string, string> {
    return this.#pending.unpublishable;
  }

  /** The class that the index should have for the app; undefined if it should have no row. */
  advertised(app: string): PlacementClass | undefined {
    return this.#summary.advertised(app);
  }

  handle(input: BorderInput, now: Now): BorderEffect[] {
    this.#take(input, now);
    this.#forward(this.#outbox.flush());
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  #take(input: BorderInput, now: Now): void {
    switch (input.kind) {
      case "start":
        return this.#start(now);
      case "touched":
        this.#pending.touch(input.apps);
        return this.#lookAfter(this.#isPublishing ? this.#config.gatherMs : this.#config.restingGatherMs, now);
      case "look":
        return this.#look(now);
      case "wake":
        return this.#onWake(input.timer, now);
      case "sent":
        return this.#forward(this.#outbox.onSent());
      case "send-failed":
        return this.#forward(this.#outbox.onSendFailed());
      case "index":
        return this.#onIndex(input.rows, now);
      case "index-failed":
        return this.#auditAfter(this.#config.retryMaxMs);
      case "heartbeat-failed":
      case "standing-failed":
        return this.#outbox.onUnanswered(input.to);
      case "standing":
        this.#failover.onStanding(input.standing);
        return this.#reviewRole(now);
      case "globals":
        return this.#outbox.useGlobals(input.count);
      case "doubts":
        return this.#onDoubts(input.apps, now);
      case "confirm-withdrawals":
        return this.#step(input, now);
      default:
        return unreachable(input);
    }
  }

  #start(now: Now): void {
    const { roleMs, heartbeatMs, auditMs } = this.#config;
    this.#reviewDefinition(now);
    this.#look(now);
    this.#wake(roleMs, { kind: "role" });
    this.#wake(heartbeatMs, { kind: "heartbeat" });
    this.#wake(auditMs, { kind: "audit" });
  }

  #onWake(timer: BorderTimer, now: Now): void {
    const { roleMs, heartbeatMs, auditMs } = this.#config;
    switch (timer.kind) {
      case "look":
        if (timer.atMs !== this.#lookAtMs) return;
        this.#lookAtMs = undefined;
        return this.#look(now);
      case "role":
        this.#reviewRole(now);
        return this.#wake(roleMs, timer);
      case "heartbeat":
        if (this.#failover.isListening()) this.#readStanding();
        else this.#heartbeat();
        return this.#wake(heartbeatMs, timer);
      case "audit":
        this.#audit(now);
        return this.#wake(auditMs, timer);
      case "audit-again":
        this.#isAuditDue = false;
        return this.#audit(now);
      case "retry":
        return this.#forward(this.#outbox.onRetry());
      case "summary":
        return this.#step({ kind: "wake", timer: timer.timer }, now);
    }
  }

  /** Examines some of the touched apps. */
  #look(now: Now): void {
    for (const { app, class: cls } of this.#pending.look(this.#config.appsPerLook)) {
      const isNews = cls === undefined || cls !== this.#summary.classOf(app);
      if (cls === "unreadable") this.#effects.push({ kind: "unreadable", app });
      else if (isNews) this.#step({ kind: "observed", app, class: cls, highWater: this.#view.highWater(app) }, now);
    }
    if (this.#pending.waiting > 0) return this.#lookAfter(this.#config.lookAgainMs, now);
    this.#isLoaded = true;
    if (this.#isCatchingUp) this.#reviewRole(now);
  }

  /** A new publisher waits until all apps have been examined. */
  #reviewDefinition(now: Now): void {
    if (!this.#pending.review(this.#summary.apps())) return;
    this.#isLoaded &&= this.#isPublishing;
    this.#lookAfter(this.#config.lookAgainMs, now);
  }

  /**
   * The first live agent publishes once its data is as complete as its peers': with incomplete data, existing apps would look
   * like ghosts. So does an agent that takes over.
   */
  #reviewRole(now: Now): void {
    this.#reviewDefinition(now);
    const isAble = this.#isLoaded && this.#view.hasSynced && this.#pending.isDefined;
    const publishing = isAble && this.#isItsTurn(now);
    if (!isAble) this.#failover.rest();
    this.#isCatchingUp = publishing && !this.#isPublishing && this.#pending.waiting > 0;
    if (publishing === this.#isPublishing) return;
    if (this.#isCatchingUp) return this.#lookAfter(this.#config.lookAgainMs, now);
    this.#isPublishing = publishing;
    this.#effects.push({ kind: "role", publishing });
    this.#step({ kind: "role", publishing }, now);
    this.#indexAudit.begin();
    this.#heartbeat();
    this.#audit(now);
  }

  #isItsTurn(now: Now): boolean {
    const view = this.#view;
    const running = view.members().filter(({ state }) => state === "alive" || state === "suspect");
    const there = [view.nodeId, ...running.map(({ nodeId }) => nodeId)];
    const place = rendezvous("border", there).indexOf(view.nodeId);
    if (!this.#hasGlobals || (place === 0 && seesHalf(view.voters(), new Set(there)))) {
      this.#failover.rest();
      return place === 0;
    }
    if (this.#failover.isLookDue(place, now)) this.#readStanding();
    return this.#failover.isNeeded;
  }

  #readStanding(): void {
    this.#effects.push({ kind: "read-standing", to: this.#outbox.preferred });
  }

  #heartbeat(): void {
    if (!this.#isPublishing || !this.#hasGlobals) return;
    const alive = this.#view.members().filter(({ state }) => state === "alive");
    const all = [this.#view.api, ...alive.map(({ api }) => api)];
    const apis = all.flatMap((api) => usableApi(api) ?? []).slice(0, this.#config.apisMax);
    const highWater = this.#view.regionHighWater();
    const beat = { highWater, apis, agents: alive.length + 1, apps: this.#summary.appCount };
    this.#effects.push({ kind: "heartbeat", to: this.#outbox.preferred, beat });
  }

  /**
   * Compares the index with the region's data and repairs both directions. If that is impossible now, it is retried soon: only this
   * publisher's first audit reports what changed before.
   */
  #audit(now: Now): void {
    if (!this.#isPublishing || !this.#hasGlobals) return;
    this.#auditedMs = now.monotonicMs;
    if (this.#outbox.size > 0) return this.#auditAfter(this.#config.auditRetryMs);
    this.#indexAudit.onRequested();
    this.#effects.push({ kind: "read-index", to: this.#outbox.preferred });
  }

  /** Rows that are being sent would look wrong. */
  #onIndex(rows: readonly IndexedRow[], now: Now): void {
    if (!this.#isPublishing) return;
    if (this.#outbox.size > 0) return this.#auditAfter(this.#config.auditRetryMs);
    const unseen = this.#pending.unreadable.filter((app) => this.#summary.advertised(app) === undefined);
    this.#step({ kind: "index", rows: this.#indexAudit.compare(rows, unseen, now) }, now);
  }

  /** The next audit repairs what a router found wrong, and runs soon. */
  #onDoubts(apps: readonly (string | null)[], now: Now): void {
    if (!this.#isPublishing || apps.length === 0) return;
    if (apps.includes(null)) this.#heartbeat();
    const { auditRetryMs, doubtAuditMs } = this.#config;
    this.#auditAfter(Math.max(auditRetryMs, doubtAuditMs - (now.monotonicMs - this.#auditedMs)));
  }

  #auditAfter(afterMs: number): void {
    if (this.#isAuditDue) return;
    this.#isAuditDue = true;
    this.#wake(afterMs, { kind: "audit-again" });
  }

  #lookAfter(afterMs: number, now: Now): void {
    const atMs = now.monotonicMs + afterMs;
    if (this.#lookAtMs !== undefined && this.#lookAtMs <= atMs) return;
    this.#lookAtMs = atMs;
    this.#wake(afterMs, { kind: "look", atMs });
  }

  #step(input: SummaryInput, now: Now): void {
    for (const effect of this.#summary.handle(input, now)) {
      if (effect.kind === "publish" || effect.kind === "withdraw") {
        const { app, highWater } = effect;
        if (this.#hasGlobals) this.#indexAudit.onPublished(app);
        this.#outbox.offer({ app, class: effect.kind === "publish" ? effect.class : undefined, highWater });
      } else if (effect.kind === "wake") {
        this.#wake(effect.afterMs, { kind: "summary", timer: effect.timer });
      } else this.#effects.push(effect);
    }
  }

  #wake(afterMs: number, timer: BorderTimer): void {
    this.#effects.push({ kind: "wake", afterMs, timer });
  }

  #forward(effects: readonly OutboxEffect[]): void {
    this.#effects.push(...effects);
  }
}
