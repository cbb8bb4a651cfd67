/**
 * Gets a write to the other members quickly. Suppose that member A commits its version 8:
 *
 *   push       A sends the change to the others (`pushOwn`, `onFlush`), in a large cluster through relays (`relay`).
 *   announce   If the push was skipped or may get lost, members tell their peers "A is at 8" (`onHeadsDue`).
 *   pull       A member that hears this and has only 7 waits briefly (`onHeads`), then asks for 8 (`onPullDue`).
 *
 * All this only reduces latency, because the periodic comparison in `reconciliation.ts` delivers every change anyway.
 */
import {
  type Change,
  changeBytes,
  type ChangedRow,
  type Heads,
  NO_HOLDING,
  type NodeId,
  type Now,
  type OriginId,
  Ranges,
} from "@patina/base";
import {
  Broadcast,
  type BroadcastStep,
  BusyDetector,
  type Frame,
  HeadGossip,
  type OriginRanges,
  RateLimit,
  SeenCache,
} from "@patina/gossip";
import type { AgentConfig } from "../config.ts";
import type { DatabasePort } from "../ports.ts";
import { event, type ReplicaEffect } from "./replica-effect.ts";

/** A change that this member has committed, with the rows that it affected. */
export interface OwnChange {
  readonly change: Change;
  readonly rows: readonly ChangedRow[];
}

/** Versions to request from a member. */
interface GapRequest {
  readonly from: NodeId;
  readonly gaps: readonly OriginRanges[];
}

export class Spread {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig["gossip"];
  readonly #broadcast: Broadcast;
  /** Detects frequent commits. They are batched for longer, because each frame wakes every other member. */
  readonly #commits: BusyDetector;
  readonly #rateLimit: RateLimit;
  readonly #heads: HeadGossip;
  readonly #relayedVersions: SeenCache;
  #isOverLimit = false;
  /** Whether to announce all new heads. It is set in a large cluster, whose relays may lose pushed changes. */
  announcesHeads = false;

  constructor(database: DatabasePort, { gossip }: AgentConfig) {
    this.#database = database;
    this.#config = gossip;
    this.#broadcast = new Broadcast(gossip);
    this.#commits = new BusyDetector(gossip);
    this.#rateLimit = new RateLimit(gossip.originBytesPerSecond, gossip.originBurstBytes);
    this.#heads = new HeadGossip(gossip);
    this.#relayedVersions = new SeenCache(gossip.relayedVersionsMax);
  }

  /** Pushes changes that were just committed. If the rate limit is exceeded, only the head is announced. */
  pushOwn(changes: readonly OwnChange[], now: Now): ReplicaEffect[] {
    if (changes.length === 0) return [];
    const bytes = changes.reduce((sum, { change }) => sum + changeBytes(change), 0);
    const isWithinLimit = this.#rateLimit.trySpend(bytes, now);
    const limitEvents = this.#setOverLimit(!isWithinLimit);
    if (!isWithinLimit) return [...limitEvents, ...this.#scheduleAnnouncement(this.#database.origin)];

    const announcementTimer = this.announcesHeads ? this.#scheduleAnnouncement(this.#database.origin) : [];
    // Deletions are sent first, because a proxy may still be sending traffic to the deleted machine.
    const isUrgent = changes.some(({ rows }) => rows.some(({ kind }) => kind === "delete"));
    const committed = changes.map(({ change }) => change);
    const isBusy = this.#commits.onArrival(now);
    const step = this.#broadcast.offer(committed, isUrgent, isBusy);
    return [...limitEvents, ...announcementTimer, ...this.#push(step)];
  }

  /** Returns an event only if the state has changed. */
  #setOverLimit(isOver: boolean): ReplicaEffect[] {
    if (isOver === this.#isOverLimit) return [];
    this.#isOverLimit = isOver;
    return [event({ kind: "over-budget", isOver })];
  }

  /** Call it after applying other members' changes. Only a large cluster announces the resulting heads. */
  announceApplied(changes: readonly Change[]): ReplicaEffect[] {
    if (!this.announcesHeads) return [];
    return [...new Set(changes.map(({ origin }) => origin))].flatMap((origin) => this.#scheduleAnnouncement(origin));
  }

  /** Pushes the changes that were held back to be sent together. */
  onFlush(): ReplicaEffect[] {
    return this.#push(this.#broadcast.onWake());
  }

  /** Forwards changes to the members whose hashed ids are in `interval`. Each change is forwarded only once. */
  relay({ interval, changes }: Extract<Frame, { kind: "relay" }>): ReplicaEffect[] {
    const fresh = this.#relayedVersions.takeNew(changes);
    return fresh.length === 0 ? [] : [{ kind: "forward", interval, changes: fresh }];
  }

  /** Handles a peer's announcement of its heads, and schedules requests for the versions that are missing here. */
  onHeads(from: NodeId, heads: Heads, now: Now): ReplicaEffect[] {
    const holdings = this.#database.held;
    const effects: ReplicaEffect[] = [];
    for (const [origin, head] of heads) {
      if (origin === this.#database.origin || head <= (holdings.get(origin)?.head ?? 0)) continue;
      const afterMs = this.#heads.noteMissing(origin, head, from, now);
      if (afterMs !== undefined) effects.push({ kind: "wake", afterMs, timer: { kind: "pull" } });
    }
    return effects;
  }

  /** Announces the queued heads, if there are any, and then sets the timer again. */
  onHeadsDue(): ReplicaEffect[] {
    const holdings = this.#database.held;
    const heads = this.#heads.takeHeadsToAnnounce((origin) => holdings.get(origin)?.head ?? 0);
    return heads.size === 0 ? [] : [{ kind: "announce-heads", heads }, this.#wakeForHeads()];
  }

  /** Returns the requests for announced versions that are still missing, and the timer for the next attempt, if any. */
  onPullDue(now: Now): { asks: GapRequest[]; effects: ReplicaEffect[] } {
    const holdings = this.#database.held;
    const isHeld = (origin: OriginId, head: number): boolean => (holdings.get(origin)?.head ?? 0) >= head;
    const { pulls, wakeAfterMs } = this.#heads.takeDuePulls(isHeld, now);
    const asks = pulls.map(({ origin, head, from }) => {
      const held = holdings.get(origin) ?? NO_HOLDING;
      // Request the known gaps, and everything between the local head and the announced one.
      return { from, gaps: [{ origin, versions: held.gaps.union(Ranges.of(held.head + 1, head)) }] };
    });
    const retryTimer =
      wakeAfterMs === undefined ? [] : [{ kind: "wake", afterMs: wakeAfterMs, timer: { kind: "pull" } } as const];
    return { asks, effects: retryTimer };
  }

  forgetPeer(peer: NodeId): void {
    this.#heads.forgetPeer(peer);
  }

  /** Queues the origin's new head for announcement, and sets the timer unless it is already running. */
  #scheduleAnnouncement(origin: OriginId): ReplicaEffect[] {
    const isOwn = origin === this.#database.origin;
    const needsTimer = this.#heads.noteAdvanced(origin, isOwn);
    return needsTimer ? [this.#wakeForHeads()] : [];
  }

  #wakeForHeads(): ReplicaEffect {
    return { kind: "wake", afterMs: this.#config.headsEveryMs, timer: { kind: "heads" } };
  }

  #push({ batches, isUrgent, wakeAfterMs }: BroadcastStep): ReplicaEffect[] {
    const frames = batches.map((changes): ReplicaEffect => ({ kind: "broadcast", changes, isUrgent }));
    if (wakeAfterMs === undefined) return frames;
    return [...frames, { kind: "wake", afterMs: wakeAfterMs, timer: { kind: "flush" } }];
  }
}
