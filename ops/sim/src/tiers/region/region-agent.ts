/**
 * One agent of a simulated region: its copy of the data, the peers it hears from, and the production publisher that runs in it.
 */
import { CURRENT_REPLICA, type Hlc, HlcClock, replicaStateOf } from "@patina/base";
import type { PlacementClass } from "@patina/placement";
import { isFitToPublish, Publisher, type RegionMember, type RegionView, testPublisherConfig } from "@patina/publisher";
import { type AppReply, type Clock, Feed, type RegionPart, replicaStatus, type View } from "@patina/view";
import { Detail } from "./detail.ts";

/** A peer that was not heard for the first time is suspect, and dead after the second. */
const SUSPECT_AFTER_MS = 500;
const DEAD_AFTER_MS = 1200;

export interface RegionAgentOptions {
  readonly region: string;
  readonly index: number;
  /** The number of agents in the region. */
  readonly agents: number;
  readonly globals: number;
  readonly nowMs: () => number;
}

export class RegionAgent implements RegionView {
  readonly index: number;
  readonly nodeId: string;
  readonly api: string;
  readonly #options: RegionAgentOptions;
  readonly #heardMs = new Map<number, number>();
  detail = new Detail();
  clock = new HlcClock();
  publisher: Publisher | undefined;
  /** Counts the processes. Messages for an earlier process are dropped. */
  life = 0;
  hasSynced = false;
  /** Of the running process. */
  feed: Feed | undefined;
  view: View | undefined;
  #listeners: ((app: string | undefined) => void)[] = [];
  readonly definition = 1;
  /** Limits the apps whose machines the agent sees; undefined for all. */
  sees: ((app: string) => boolean) | undefined;
  lagMs = 0;
  isDiskFull = false;
  /** Some member of its region is stale. */
  isUneven = false;
  #staleSinceMs: number | undefined;
  readonly #writtenMs = new Map<string, number>();
  /** Numbers the agent's databases, since each has its own origin. */
  #databases = 0;
  #states = "";
  /** The peers that last reported being unfit to publish. */
  readonly #unfitPeers = new Set<number>();
  readonly replica = replicaStateOf({
    ...CURRENT_REPLICA,
    hasSynced: () => this.hasSynced,
    staleSinceMs: () => this.#staleSinceMs,
    isUneven: () => this.isUneven,
    refusesWrites: () => this.isDiskFull,
  });

  constructor(options: RegionAgentOptions) {
    this.#options = options;
    this.index = options.index;
    this.nodeId = `${options.region}-${options.index}`;
    this.api = apiOf(options.region, options.index);
  }

  get isUp(): boolean {
    return this.publisher !== undefined;
  }

  get mayPublish(): boolean {
    return this.replica.may("publish");
  }

  get isImpaired(): boolean {
    return !this.replica.may("stand-for-election");
  }

  get origin(): string {
    return `${this.nodeId}/${this.#databases}`;
  }

  get staleMs(): number {
    return this.#staleSinceMs === undefined ? 0 : Math.max(1, this.#options.nowMs() - this.#staleSinceMs);
  }

  /** `noticedAfterMs` is how long the copy may have been stale already. */
  noteStale(isStale: boolean, noticedAfterMs: number): void {
    if (isStale === this.staleMs > 0) return;
    this.#staleSinceMs = isStale ? this.#options.nowMs() - noticedAfterMs : undefined;
    this.changed(undefined);
  }

  noteWritten(id: string): void {
    this.#writtenMs.set(id, this.#options.nowMs());
  }

  /** Whether it has written the machine since its copy became stale. */
  hasWritten(id: string): boolean {
    return (
      this.replica.may("prefer-own-writes") &&
      (this.#writtenMs.get(id) ?? -Infinity) >= (this.#staleSinceMs ?? Infinity)
    );
  }

  start(): Publisher {
    this.#writtenMs.clear();
    this.life++;
    this.hasSynced = false;
    this.#heardMs.clear();
    this.publisher = new Publisher({
      view: this,
      generation: 1,
      globals: this.#options.globals,
      config: testPublisherConfig,
    });
    return this.publisher;
  }

  stop(losesDisk: boolean): void {
    this.life++;
    this.feed?.close();
    [this.feed, this.view, this.#listeners] = [undefined, undefined, []];
    this.publisher = undefined;
    if (!losesDisk) return;
    this.detail = new Detail();
    this.clock = new HlcClock();
    this.#databases++;
  }

  /** Serves the links of routers until the process ends. */
  serve(clock: Clock): void {
    const status = () => ({
      generation: 1,
      lag_ms: 0,
      ...replicaStatus(this.replica, this.#options.nowMs()),
    });
    const feed = new Feed({
      clock,
      appsMax: Infinity,
      source: { replyOf: (app) => this.replyOf(app), status },
    });
    this.feed = feed;
    this.onChanged((app) => (app === undefined ? feed.changedAll() : feed.changed(app)));
  }

  /** Each row names the latest stamp of its app, by which the checkers know the age of an answer. */
  replyOf(app: string): AppReply<RegionPart> {
    const moves = this.detail.moves(app);
    const hasCopy = Object.values(moves).some(({ row }) => row !== undefined);
    const cls = this.classOf(app) ?? (hasCopy ? "standby" : null);
    if (cls === null && !this.replica.may("report-empty")) return { app, failure: "it has not caught up" };
    if (cls === null) return { app, part: { generation: 1, class: null, machines: [] } };
    const high = String(this.detail.highWater(app));
    const machines = this.detail.machines(app).map((row) => ({ ...row, address: "10.0.0.1:80", high }));
    return { app, part: { generation: 1, class: cls, machines, moves, ...(this.hasSynced ? {} : { age_ms: 1 }) } };
  }

  onChanged(listener: (app: string | undefined) => void): void {
    this.#listeners.push(listener);
  }

  /** Undefined stands for all apps. */
  changed(app: string | undefined): void {
    for (const listener of this.#listeners) listener(app);
  }

  noteSynced(): void {
    if (this.hasSynced) return;
    this.hasSynced = true;
    this.changed(undefined);
  }

  heard(peer: RegionAgent): void {
    this.#heardMs.set(peer.index, this.#options.nowMs());
    if (isFitToPublish(peer)) this.#unfitPeers.delete(peer.index);
    else this.#unfitPeers.add(peer.index);
  }

  /** True if a member's state, or this agent's, has changed since the last call. A real agent gets an event then. */
  hasRegionChanged(): boolean {
    const before = this.#states;
    this.#states = JSON.stringify([this.hasSynced, this.isImpaired, this.members()]);
    return this.#states !== before;
  }

  /** True if the agent hears from no peer now. */
  get isAlone(): boolean {
    return this.members().every(({ state }) => state === "dead");
  }

  voters(): readonly string[] {
    return Array.from({ length: this.#options.agents }, (_, i) => `${this.#options.region}-${i}`);
  }

  members(): readonly RegionMember[] {
    const { region, agents, nowMs } = this.#options;
    const peers = Array.from({ length: agents }, (_, i) => i).filter((i) => i !== this.index);
    return peers.flatMap((peer): RegionMember[] => {
      const heardMs = this.#heardMs.get(peer);
      if (heardMs === undefined) return [];
      const silentMs = nowMs() - heardMs;
      const state = silentMs < SUSPECT_AFTER_MS ? "alive" : silentMs < DEAD_AFTER_MS ? "suspect" : "dead";
      return [{ nodeId: `${region}-${peer}`, state, api: apiOf(region, peer), isUnfit: this.#unfitPeers.has(peer) }];
    });
  }

  apps(): readonly string[] {
    return this.detail.apps().filter((app) => this.sees?.(app) !== false);
  }

  classOf(app: string): PlacementClass | undefined {
    return this.sees?.(app) === false ? undefined : this.detail.classOf(app);
  }

  latestTimestampOf(app: string): Hlc {
    return this.detail.highWater(app);
  }

  latestRegionTimestamp(): Hlc {
    return this.detail.high;
  }

  hasGaps(): boolean {
    return this.detail.hasGaps || !this.replica.may("overrule-index");
  }
}

function apiOf(region: string, agent: number): string {
  return `http://agent-${agent}.${region}`;
}
