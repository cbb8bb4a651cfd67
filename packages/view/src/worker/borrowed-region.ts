/**
 * A worker normally reads its own region's apps from its replica. With a full disk or blocked gossip, that replica
 * becomes stale, and the worker would keep serving deleted machines, as it would just after a restart. Until it has caught
 * up, this class therefore fetches ("borrows") the apps that clients request from a healthy agent of the same region:
 *
 *   healthy agent ──► router ──link──► this worker
 *   healthy agent ─────────────link──► this worker, if no router can relay the region
 *
 * The agent at the other end of the link is the "lender".
 * If that path fails too, the worker has a stale borrowed copy and a stale replica, and this class chooses one.
 */
import { WHOLE_REGION } from "@patina/endpoints";
import type { Cancel } from "../clock.ts";
import type { ViewConfig } from "../config.ts";
import type { SnapshotData } from "../app-snapshot.ts";
import type { MirrorEntry } from "../link/mirror.ts";
import { HighWaterMark, leadMs } from "../link/standing.ts";
import { regionAgeFunction } from "../sources/ages.ts";
import type { RegionLink } from "../sources/region-state.ts";
import type { RegionPart } from "../wire/messages.ts";
import { withLocalCorrections } from "./amend.ts";
import type { OwnRegion } from "./own-region.ts";
import { createBorrowingLink, type BorrowingLinkOptions } from "./borrowing-link.ts";
import { DialBudget } from "./dial-budget.ts";
import { copiesOf, type Handover } from "./handover.ts";

export interface BorrowedRegionOptions extends BorrowingLinkOptions {
  readonly viewConfig: ViewConfig;
  /** The worker's own replica. */
  readonly own: OwnRegion;
  /** From the previous agent of this process, if that agent was left behind. */
  readonly handover?: Handover | undefined;
}

export interface Borrowed {
  /** The app's state, with its age as of now. */
  readonly part: RegionPart;
  /**
   * How long the state may have been missing changes. This is 0 unless the lender's updates have stopped, or the state
   * includes data from the stale replica.
   */
  readonly staleMs: number;
  /** Computes the link's delay. Even a healthy link has some delay, which does not count as staleness. */
  readonly ageMs: SnapshotData["ageMs"];
}

/**
 * The status of a borrowed app:
 * - `awaited`: the worker has just requested the app, and is waiting for the lender to send it.
 * - `live`: the lender is sending the app's changes.
 * - `kept`: the borrowed copy may lack changes, but is still better than the replica.
 */
type BorrowStatus = "awaited" | "live" | "kept";

export const CHECK_EVERY_MS = 500;
/** Apps are always borrowed with every column. */
const WHOLE_ROWS = true;

export class BorrowedRegion {
  readonly #options: BorrowedRegionOptions;
  /** For each app, the number of `hold` calls that have not been released. */
  readonly #holdCounts = new Map<string, number>();
  /** An app without a status is served from the worker's own replica. */
  readonly #statuses = new Map<string, BorrowStatus>();
  readonly #listeners = new Set<(app: string) => void>();
  /**
   * The connection to the lender, which exists only while the replica is stale. After `link.subscribe(app)`, the
   * borrowed copy arrives in the link's cache, as `link.mirror.get(app).part`.
   */
  #link: RegionLink | undefined;
  /** Outlives the link, because an overloaded replica becomes stale again and again. */
  readonly #dials = new DialBudget();
  #cancelCheck: Cancel | undefined;
  /** Whether the region has drained or removed this worker. */
  #isWorkerOutOfService = false;
  #reachesNoPeer = false;
  /** The lender's staleness as of the last check. It is part of every borrowed app's age. */
  #lenderStaleSinceMs: number | undefined;
  #isLenderWholeFleet = false;
  #isClosed = false;
  #openedMs = -Infinity;
  /** Whether the link has reached a peer that has caught up. Such a peer may be stale only until it hears of this worker. */
  #hasMetCaughtUpPeer = false;
  /** Like the link, these start afresh whenever the replica has caught up. */
  #mark = new HighWaterMark();
  #inherited: Handover["copies"] = new Map();

  constructor(options: BorrowedRegionOptions) {
    const { handover, ...lasting } = options;
    this.#options = lasting;
    if (handover !== undefined && this.#isLeftBehind) [this.#mark, this.#inherited] = [handover.mark, handover.copies];
    options.own.onChanged((app) => {
      const concernsWholeReplica = app === undefined;
      if (concernsWholeReplica) this.#checkReplica();
    });
    if (this.isCatchingUp) this.#checkReplica(); // The first lookups then need not wait for a connection.
  }

  /** Whether apps are borrowed only because the agent has just started. Its replica may well be right. */
  get isCatchingUp(): boolean {
    const { own, viewConfig } = this.#options;
    return (own.catchUpMs?.() ?? 0) > 0 && !this.#isLeftBehind && (own.staleMs?.() ?? 0) < viewConfig.borrowAfterMs;
  }

  /** The number of machines in the borrowed copies. */
  get machines(): number {
    return this.#link?.mirror.machines ?? 0;
  }

  /** Whether borrowing is possible now, because the link reaches an agent of the region that is up to date. */
  get canBorrow(): boolean {
    return this.#link?.isCurrent === true;
  }

  /** Whether the lender is another worker rather than a router. */
  get isLenderPeer(): boolean {
    const lender = this.#link?.peers.primary;
    return lender !== undefined && !this.#options.routers().includes(lender.api);
  }

  /** Whether a current lender has confirmed that the fleet has no other region. */
  get isLenderWholeFleet(): boolean {
    return this.#isLenderWholeFleet;
  }

  /** Whether all lists come from a lender that has the drain or removal of this worker, which may be `WHOLE_REGION`. */
  hasDrainOf(worker: string): boolean {
    if (!this.canBorrow || this.#link?.excluded?.includes(worker) !== true) return false;
    return [...this.#holdCounts.keys()].every((app) => this.#statuses.get(app) === "live" || this.isAwaited(app));
  }

  onChanged(listener: (app: string) => void): void {
    this.#listeners.add(listener);
  }

  /** Marks the app as needed. Until `release`, the app is borrowed whenever the replica is stale. */
  hold(app: string): void {
    this.#holdCounts.set(app, (this.#holdCounts.get(app) ?? 0) + 1);
    const isCheckScheduled = this.#cancelCheck !== undefined;
    if (!isCheckScheduled) this.#checkReplica(); // This opens the link if the replica has been stale for long enough.
    if (this.#link === undefined || this.#link.mirror.get(app) !== undefined) return;
    const inherited = this.#hasLender ? undefined : this.#inherited.get(app);
    if (!this.#hasLender && !this.#isConnecting && inherited === undefined) return;
    this.#link.subscribe(app, WHOLE_ROWS, inherited);
    this.#statuses.set(app, inherited === undefined ? "awaited" : "kept");
  }

  release(app: string): void {
    const remainingHolders = (this.#holdCounts.get(app) ?? 0) - 1;
    if (remainingHolders > 0) return void this.#holdCounts.set(app, remainingHolders);
    this.#holdCounts.delete(app);
    this.#link?.mirror.unsubscribe(app);
    if (this.#statuses.delete(app)) this.#notify(app);
  }

  /** Whether callers should wait for the borrowed copy. The replica might give them only long-deleted machines. */
  isAwaited(app: string): boolean {
    return this.#statuses.get(app) === "awaited";
  }

  /** The apps that are borrowed or awaited. */
  apps(): Iterable<string> {
    return this.#statuses.keys();
  }

  /**
   * Returns the borrowed state to serve instead of the replica's, or undefined if the app is not borrowed. A caller that
   * has already read the app from the replica passes it as `stateInReplica`.
   */
  replacementFor(app: string, stateInReplica?: RegionPart): Borrowed | undefined {
    const link = this.#link;
    const status = this.#statuses.get(app);
    const entry = link?.mirror.get(app);
    if (link === undefined || entry?.part === undefined || status === undefined) return undefined;
    const { clock, own } = this.#options;
    const nowMs = clock.monotonicMs();
    const lent = withCurrentAge(entry.part, entry.atMs, nowMs);

    const part = this.#corrected(app, lent, stateInReplica);
    const includesReplicaData = part !== lent; // If nothing needed correcting, the two are the same object.

    // The result is as stale as the worst source that went into it.
    let staleMs = 0;
    if (status === "kept") staleMs = Math.max(staleMs, this.#borrowedStaleMs(app, nowMs));
    if (includesReplicaData) staleMs = Math.max(staleMs, this.#replicaStaleMs);
    return { part, staleMs, ageMs: regionAgeFunction(link.mirror, entry, own.name) };
  }

  #corrected(app: string, lent: RegionPart, stateInReplica: RegionPart | undefined): RegionPart {
    const { own, rules, peers } = this.#options;
    // A drained or removed worker must not put its own machines back into service. Nor may one that has missed a
    // restore, because the region has its machines as of the checkpoint.
    if (this.#isWorkerOutOfService || lent.generation > (peers?.generation ?? Infinity)) return lent;
    const inReplica = stateInReplica ?? own.replyOf(app).part;
    const isLenderSilent = this.#statuses.get(app) === "kept";
    // The region may think that this worker is dead, and lack its latest writes. Correct both from the replica.
    return withLocalCorrections(lent, {
      worker: own.worker,
      rules,
      own: inReplica,
      hasWritten: (id) => own.hasWritten?.(app, id) === true,
      reachesNoPeer: this.#reachesNoPeer,
      isLenderSilent,
    });
  }

  /** Undefined unless the worker is left behind. Call it before the apps are released. */
  handOver(): Handover | undefined {
    if (!this.#isLeftBehind) return undefined;
    const { clock, viewConfig } = this.#options;
    const sinceMs = clock.monotonicMs() - viewConfig.idleMs;
    return { mark: this.#mark, copies: this.#link ? copiesOf(this.#link, this.#inherited, sinceMs) : this.#inherited };
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelCheck?.();
    this.#link?.close();
  }

  /** Unlike `canBorrow`, this includes a stale peer, which the link accepts only after a missed restore. */
  get #hasLender(): boolean {
    return this.canBorrow || (this.isLenderPeer && this.#link?.isServing === true);
  }

  get #isLeftBehind(): boolean {
    return this.#options.peers?.isLeftBehind?.() === true;
  }

  /** An agent can be behind from its start, so its first lookups wait for the link to find a lender. */
  get #isConnecting(): boolean {
    const { clock, viewConfig } = this.#options;
    const openForMs = clock.monotonicMs() - this.#openedMs;
    if (this.#isLeftBehind) return openForMs < viewConfig.firstLenderMs;
    const mayFindLender = this.#link?.failure === undefined || this.#hasMetCaughtUpPeer;
    return this.isCatchingUp && mayFindLender && openForMs < viewConfig.startLenderMs;
  }

  get #replicaStaleMs(): number {
    const { own } = this.#options;
    return Math.max(own.staleMs?.() ?? 0, own.catchUpMs?.() ?? 0);
  }

  /** Opens or closes the link, and updates each app's status. The check repeats while the replica is stale. */
  #checkReplica(): void {
    this.#updateLinkAndTimer();
    this.#updateAllApps();
  }

  #updateLinkAndTimer(): void {
    const { clock, viewConfig } = this.#options;
    const staleMs = this.#isClosed ? 0 : this.#replicaStaleMs;
    this.#cancelCheck?.();
    if (staleMs === 0) {
      // The replica is up to date, or the agent is stopping, so borrowing ends.
      this.#cancelCheck = undefined;
      this.#link?.close();
      this.#link = undefined;
      [this.#mark, this.#inherited] = [new HighWaterMark(), new Map()];
    } else {
      this.#cancelCheck = clock.after(CHECK_EVERY_MS, () => this.#checkReplica());
      const isDue = this.#isLeftBehind || this.isCatchingUp || staleMs >= viewConfig.borrowAfterMs;
      if (this.#link === undefined && isDue) this.#link = this.#openLink();
    }
  }

  #updateAllApps(): void {
    // If a partition has left both halves of the region stale, subscriptions would only add load to the other end.
    if (this.#hasLender) for (const app of this.#holdCounts.keys()) this.#link?.subscribe(app, WHOLE_ROWS);
    const [isOutOfService, reachesNoPeer] = [
      this.#isListedAsOutOfService(),
      this.#options.own.reachesNoPeer?.() === true,
    ];
    const isLenderWholeFleet = this.canBorrow && this.#link?.peers.primary?.isWholeFleet === true;
    const lenderStaleSinceMs = this.#link?.staleness.sinceMs;
    const affectsAllApps =
      lenderStaleSinceMs !== this.#lenderStaleSinceMs ||
      isOutOfService !== this.#isWorkerOutOfService ||
      reachesNoPeer !== this.#reachesNoPeer ||
      isLenderWholeFleet !== this.#isLenderWholeFleet;
    this.#isLenderWholeFleet = isLenderWholeFleet;
    this.#isWorkerOutOfService = isOutOfService;
    this.#reachesNoPeer = reachesNoPeer;
    this.#lenderStaleSinceMs = lenderStaleSinceMs;
    // If the link has closed, visit the apps that still have a status, so that they return to the replica.
    const apps = this.#link === undefined ? this.#statuses.keys() : this.#link.mirror.apps();
    for (const app of apps) {
      const hasNewStatus = this.#updateStatus(app);
      if (hasNewStatus || affectsAllApps) this.#notify(app);
    }
  }

  /** Whether the lender lists this worker as drained or removed. Repeats the last answer until the list arrives. */
  #isListedAsOutOfService(): boolean {
    if (this.#link === undefined) return false;
    const { excluded } = this.#link;
    if (excluded === undefined) return this.#isWorkerOutOfService;
    return excluded.some((name) => name === this.#options.own.worker || name === WHOLE_REGION);
  }

  /** Opens a link just for borrowing, so that starting and stopping does not disturb the other regions' data. */
  #openLink(): RegionLink {
    // A peer is nearer than a router, and a starting agent cannot wait for unreachable routers to time out.
    const options = { ...this.#options, routers: () => (this.isCatchingUp ? [] : this.#options.routers()) };
    const link = createBorrowingLink(options.own.name, options, this.#dials, this.#mark, ({ behind }) => {
      this.#hasMetCaughtUpPeer ||= behind !== true;
    });
    link.onStatusChange(() => {
      if (this.isCatchingUp) this.#updateAllApps();
    });
    link.mirror.onChanged((app) => {
      this.#updateStatus(app);
      this.#notify(app);
    });
    this.#openedMs = this.#options.clock.monotonicMs();
    link.wake(); // Connects.
    return link;
  }

  /** Returns whether the app's status has changed. */
  #updateStatus(app: string): boolean {
    const before = this.#statuses.get(app);
    const status = this.#decideStatus(app);
    if (status === undefined) this.#statuses.delete(app);
    else this.#statuses.set(app, status);
    return status !== before;
  }

  #decideStatus(app: string): BorrowStatus | undefined {
    const { clock, viewConfig, own, peers } = this.#options;
    const link = this.#link;
    const nowMs = clock.monotonicMs();
    const entry = link?.mirror.get(app);
    if (link === undefined || entry === undefined) return undefined;
    if (entry.part === undefined)
      return this.isAwaited(app) && this.#mayStillArrive(link, entry, nowMs) ? "awaited" : undefined;
    const { generation } = entry.part;
    const staleMs = this.#borrowedStaleMs(app, nowMs);
    const aheadMs = leadMs(
      { generation, currentToMs: nowMs - staleMs },
      { generation: peers?.generation ?? generation, currentToMs: nowMs - this.#replicaStaleMs },
    );
    // Both the connection as a whole and this app's copy must be up to date.
    const isLive = link.isCurrent && link.whyStale(entry, nowMs) === undefined;
    // Across a restore, the later generation wins. Its copy may come from a stale peer, and so gets no grace in a
    // failover.
    if (aheadMs === Infinity) return isLive && entry.staleSinceMs === undefined ? "live" : "kept";
    if (aheadMs === -Infinity) return undefined;
    if (isLive) return "live";

    // Both sources are stale. During a network partition, the replica still receives changes from the hosts on its
    // side, so the copy is kept only briefly. A frozen replica, as on a full disk, stores no changes at all.
    const keepMs = own.isFrozen?.() === true ? Infinity : viewConfig.borrowedKeepMs;
    // Once an app has fallen back to the replica, only a live copy replaces it again, or the app could flip between them.
    return aheadMs >= 0 && staleMs <= keepMs && this.#statuses.has(app) ? "kept" : undefined;
  }

  #mayStillArrive(link: RegionLink, entry: Readonly<MirrorEntry<RegionPart>>, nowMs: number): boolean {
    // The first agents that the link tries may fail or refuse to lend, which says nothing about the next one.
    if (this.#isConnecting) return true;
    if (this.isCatchingUp && !this.#hasLender) return false;
    return link.isAwaited(entry) && nowMs < entry.atMs + this.#options.viewConfig.firstReplyMs;
  }

  /** Returns how stale the borrowed copy is: the link's delay, or the sending agent's staleness if that is greater. */
  #borrowedStaleMs(app: string, nowMs: number): number {
    const link = this.#link;
    const entry = link?.mirror.get(app);
    return link && entry ? Math.max(link.mirror.ageMs(entry, nowMs), link.staleness.msAt(nowMs)) : Infinity;
  }

  #notify(app: string): void {
    for (const listener of this.#listeners) listener(app);
  }
}

/** Returns the age of a borrowed copy: its staleness, the lender's own lag or the link's delay, whichever is greatest. */
export function borrowedAgeMs({ staleMs, part, ageMs }: Borrowed, nowMs: number): number {
  return Math.max(staleMs, part.age_ms ?? 0, ageMs(nowMs));
}

/** If the region's agent stated an age for the app's state, adds the time since that state arrived. */
function withCurrentAge(state: RegionPart, arrivedMs: number, nowMs: number): RegionPart {
  if (state.age_ms === undefined) return state;
  return { ...state, age_ms: Math.ceil(state.age_ms + nowMs - arrivedMs) };
}
