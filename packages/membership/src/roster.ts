/**
 * The membership protocol's in-memory list of all known nodes, including this one. It has one record per node id. A
 * node that is alive or suspect is called present. A node that is dead or has left is gone, and its record stays for a
 * while as a tombstone.
 *
 * All records about other nodes enter through `offer`, which keeps the greater record as defined in `member.ts`, with
 * four exceptions:
 * - Implausible: a boot number from the future or a large jump of the incarnation is rejected, because the node could
 *   never refute such a record.
 * - Overtaken: if an accepted boot number now lies in the future, the node's own record replaces it even with a lower
 *   number.
 * - Unverified: a third party's "alive" never revives a dead node with the same boot number. The node itself is asked.
 * - Expired: a tombstone that is older than its lifetime is not added again.
 */
import { assert, hash32, type NodeId, type Now } from "@patina/base";
import type { MembershipConfig } from "./config.js";
import { compareMembers, isGone, type Member } from "./member.js";
import type { Rumour } from "./message.js";
import { Rtt } from "./rtt.js";

/** A node's gossiped record, together with this node's local observations of it. */
export interface RosterEntry {
  member: Member;
  /** When the node died or left, by our clock. Meaningless while it is present. */
  goneSinceMs: number;
  /** When the node itself last proved to be alive. */
  heardMs: number;
  /** How many pings were sent to the node since its last datagram arrived. */
  unansweredPings?: number;
  readonly rtt: Rtt;
  /** When each rate-limited action was last taken for the node. */
  readonly lastMs: Record<LimitedAction, number>;
}

/** Actions that are limited to one per interval and peer. */
export type LimitedAction = "accuse" | "exchange" | "roster";

/**
 * The outcome of `offer`. `known` means that the roster has the same record, `stale` that it has a greater one, and
 * `full` that it has no room. The other rejections are described at the top of this file.
 */
export type OfferResult =
  | { readonly kind: "applied"; readonly previous: Member | undefined }
  | { readonly kind: "known" | "stale" | "unverified" | "implausible" | "expired" | "full" };

export class Roster {
  readonly #config: MembershipConfig;
  readonly #entries = new Map<NodeId, RosterEntry>();
  #self: Member;
  #hash: number;
  #forgotten: NodeId[] = [];
  #present: readonly Member[] | undefined; // A cache: probes and gossip read the list far more often than it changes.
  #gone: readonly Member[] | undefined;

  constructor(config: MembershipConfig, self: Member) {
    this.#config = config;
    this.#self = self;
    this.#hash = recordHash(self);
  }

  get self(): Member {
    return this.#self;
  }

  /**
   * A hash of all records, independent of their order. Suspects are hashed as alive, because suspicions are temporary.
   */
  get hash(): number {
    return this.#hash;
  }

  /** The number of present nodes, including this one. */
  get clusterSize(): number {
    return this.present().length + 1;
  }

  get(node: NodeId): RosterEntry | undefined {
    return this.#entries.get(node);
  }

  /** The number of other known nodes, including tombstones. */
  get size(): number {
    return this.#entries.size;
  }

  /** All other nodes, including dead and left ones, sorted by node id. */
  all(): Member[] {
    return [...this.#entries.values()].map(({ member }) => member).sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
  }

  /** The other nodes that are alive or suspect, sorted by node id. */
  present(): readonly Member[] {
    this.#present ??= this.all().filter((member) => !isGone(member));
    return this.#present;
  }

  gone(): readonly Member[] {
    return (this.#gone ??= this.all().filter(isGone));
  }

  /**
   * Stores a record if it wins against the current one and passes the rules at the top of this file. `firstHand` means
   * that it comes from the node itself or from this node's own observation.
   */
  offer({ member, ageMs = 0 }: Rumour, firstHand: boolean, now: Now): OfferResult {
    assert(member.nodeId !== this.#self.nodeId, "our own record is never offered");
    const known = this.#entries.get(member.nodeId);
    if (!this.isPlausible(member, now)) return { kind: "implausible" };
    if (known === undefined) return this.#add(member, ageMs, now);
    const order = compareMembers(member, known.member);
    if (order === 0) {
      // Keep the earliest reported time of death, so that all members expire the tombstone at about the same time.
      known.goneSinceMs = Math.min(known.goneSinceMs, now.monotonicMs - ageMs);
      return { kind: "known" };
    }
    // Boot numbers come from the clock. A node that finds its own in the future restarts with a lower number.
    const isOvertaken = firstHand && this.#isAhead(known.member, now) && !this.#isAhead(member, now);
    if (order < 0 && !isOvertaken) return { kind: "stale" };
    const sameBoot = member.boot === known.member.boot;
    if (!firstHand && sameBoot && isGone(known.member) && !isGone(member)) return { kind: "unverified" };
    const previous = known.member;
    // A restarted node is not held to the rate limits of its previous process.
    if (!sameBoot) for (const action of ["accuse", "exchange", "roster"] as const) known.lastMs[action] = -Infinity;
    // A tombstone keeps its age when it is updated within the same boot.
    if (!isGone(previous) || !sameBoot) known.goneSinceMs = now.monotonicMs - ageMs;
    known.member = member;
    this.#swapHash(previous, member);
    return { kind: "applied", previous };
  }

  /** Whether a record could be true. Checked before anything else in its datagram is used. */
  isPlausible(member: Member, now: Now): boolean {
    const known = member.nodeId === this.#self.nodeId ? this.#self : this.#entries.get(member.nodeId)?.member;
    // A boot number that was accepted once stays valid if our clock is set back. Otherwise that node could never be declared
    // dead.
    if (this.#isAhead(member, now) && member.boot > (known?.boot ?? 0)) return false;
    // Each boot counts its incarnations from 0.
    const knownIncarnation = known?.boot === member.boot ? known.incarnation : 0;
    return member.incarnation - knownIncarnation <= this.#config.incarnationJumpMax;
  }

  /** Raises our incarnation above `incarnation`, which refutes all accusations up to it. */
  refute(incarnation: number): void {
    assert(this.#self.state === "alive", "only an alive node refutes");
    assert(incarnation >= this.#self.incarnation, "an accusation below our incarnation is already refuted");
    this.#setSelf({ ...this.#self, incarnation: incarnation + 1 });
  }

  leave(): void {
    this.#setSelf({ ...this.#self, state: "left" });
  }

  /**
   * Rate-limits an action per node. Returns true, and records the action, if it was not taken in the last `everyMs`.
   */
  may(action: LimitedAction, node: NodeId, everyMs: number, now: Now): boolean {
    const known = this.#entries.get(node);
    if (known === undefined || now.monotonicMs - known.lastMs[action] < everyMs) return false;
    known.lastMs[action] = now.monotonicMs;
    return true;
  }

  /** Converts an entry to the message that is gossiped to other members. */
  rumourOf(known: RosterEntry, now: Now, accuser?: NodeId): Rumour {
    const { member } = known;
    if (isGone(member)) return { kind: "rumour", member, ageMs: now.monotonicMs - known.goneSinceMs };
    return accuser === undefined ? { kind: "rumour", member } : { kind: "rumour", member, accuser };
  }

  /** Drops expired tombstones, and returns their members. */
  reap(now: Now): Member[] {
    const expired = [...this.#entries.values()].filter(
      ({ member, goneSinceMs }) => isGone(member) && now.monotonicMs - goneSinceMs >= this.#config.tombstoneMs,
    );
    for (const known of expired) this.#drop(known);
    return expired.map(({ member }) => member);
  }

  /** The nodes that were dropped since the last call. */
  takeForgotten(): NodeId[] {
    const forgotten = this.#forgotten;
    if (forgotten.length > 0) this.#forgotten = [];
    return forgotten;
  }

  #isAhead({ boot }: Member, { wallMs }: Now): boolean {
    return boot > wallMs + this.#config.bootAheadMs;
  }

  #add(member: Member, ageMs: number, now: Now): OfferResult {
    if (isGone(member) && ageMs >= this.#config.tombstoneMs) return { kind: "expired" };
    if (this.#entries.size >= this.#config.membersMax && !this.#makeRoom()) return { kind: "full" };
    this.#entries.set(member.nodeId, {
      member,
      goneSinceMs: now.monotonicMs - ageMs,
      heardMs: -Infinity,
      rtt: new Rtt(),
      lastMs: { accuse: -Infinity, exchange: -Infinity, roster: -Infinity },
    });
    this.#swapHash(undefined, member);
    return { kind: "applied", previous: undefined };
  }

  /** Drops the oldest tombstone. Returns false if there is none. */
  #makeRoom(): boolean {
    const gone = [...this.#entries.values()].filter(({ member }) => isGone(member));
    const oldest = gone.sort((a, b) => a.goneSinceMs - b.goneSinceMs)[0];
    if (oldest !== undefined) this.#drop(oldest);
    return oldest !== undefined;
  }

  #drop(known: RosterEntry): void {
    this.#entries.delete(known.member.nodeId);
    this.#forgotten.push(known.member.nodeId);
    this.#swapHash(known.member, undefined);
  }

  #setSelf(self: Member): void {
    this.#swapHash(this.#self, self);
    this.#self = self;
  }

  /** Updates the hash for a changed record, and clears the cached lists. */
  #swapHash(before: Member | undefined, after: Member | undefined): void {
    const removed = before === undefined ? 0 : recordHash(before);
    const added = after === undefined ? 0 : recordHash(after);
    this.#hash = (this.#hash - removed + added) >>> 0;
    this.#present = this.#gone = undefined;
  }
}

function recordHash({ nodeId, boot, incarnation, state, address, meta }: Member): number {
  const settled = state === "suspect" ? "alive" : state;
  return hash32(`${nodeId}|${boot}|${incarnation}|${settled}|${address}|${meta.api}`);
}
