/**
 * The membership protocol's in-memory list of all known nodes, with one record per node id. A node that is alive or
 * suspect is called present. A node that is dead or has left is gone, and its record stays for a while as a tombstone,
 * so that delayed gossip cannot revive it.
 *
 * Records about other nodes enter through `offer`. A tombstone is dropped when it expires (`reap`), or earlier if the
 * roster is full. This node's own record changes only through `refute` and `leave`. Two nodes compare a hash of the
 * records to notice that their lists differ.
 *
 * A record's `boot` number identifies one start of the node's process. Within a boot, the node raises its `incarnation`
 * to refute an accusation that it is suspect or dead.
 */
import { assert, hash32, type NodeId, type Now } from "@patina/base";
import type { MembershipConfig } from "./config.ts";
import { isGone, type Member } from "./member.ts";
import type { Rumour } from "./message.ts";
import { isPlausibleRecord, judgeRecord, type RecordSource } from "./record-rules.ts";
import { Rtt } from "./rtt.ts";

/** A node's gossiped record, together with this node's local observations of it. */
export interface RosterEntry {
  member: Member;
  /** When the node died or left, by our clock. Meaningless while it is present. */
  goneSinceMs: number;
  /** When the node itself last proved to be alive. */
  heardMs: number;
  /** How many pings were sent to the node since its last datagram arrived. */
  unansweredPings: number;
  readonly rtt: Rtt;
  /** When each rate-limited action was last taken for the node. */
  lastActionMs: Record<LimitedAction, number>;
}

/** Rate-limited per peer: sending it an accusation, starting an exchange of rosters, and answering its request. */
export type LimitedAction = "accuse" | "exchange" | "roster";

export type OfferResult =
  /** The record was stored. `previous` is undefined for a new node. */
  | { readonly kind: "applied"; readonly previous: Member | undefined }
  /** The roster has the same record, or a newer one, or only a third party claims that a gone node is back. */
  | { readonly kind: "duplicate" | "stale" | "unverified" }
  /** The record cannot be true, or is a tombstone that is past its lifetime, or the roster has no room. */
  | { readonly kind: "implausible" | "expired" | "full" };

const NEVER = -Infinity;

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
    return this.aliveOrSuspect().length + 1;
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

  /** The present nodes other than this one, sorted by node id. */
  aliveOrSuspect(): readonly Member[] {
    this.#present ??= this.all().filter((member) => !isGone(member));
    return this.#present;
  }

  deadOrLeft(): readonly Member[] {
    return (this.#gone ??= this.all().filter(isGone));
  }

  /** Stores a record if it is new, or wins against the stored one. `ageMs` is how long ago a gone node died or left. */
  offer({ member, ageMs = 0 }: Rumour, source: RecordSource, now: Now): OfferResult {
    assert(member.nodeId !== this.#self.nodeId, "our own record is never offered");
    if (!this.isPlausible(member, now)) return { kind: "implausible" };
    const entry = this.#entries.get(member.nodeId);
    if (entry === undefined) return this.#add(member, ageMs, now);

    const goneSinceMs = now.monotonicMs - ageMs;
    const verdict = judgeRecord(member, entry.member, source, this.#config, now);
    if (verdict === "replaces") return this.#replace(entry, member, goneSinceMs);
    // Keep the earliest reported time of death, so that all members expire the tombstone at about the same time.
    if (verdict === "duplicate") entry.goneSinceMs = Math.min(entry.goneSinceMs, goneSinceMs);
    return { kind: verdict };
  }

  /** Whether a record could be true. Checked before anything else in its datagram is used. */
  isPlausible(member: Member, now: Now): boolean {
    const stored = member.nodeId === this.#self.nodeId ? this.#self : this.#entries.get(member.nodeId)?.member;
    return isPlausibleRecord(member, stored, this.#config, now);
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

  /** Returns true, and records the action, if the node is known and has not had the action in the last `everyMs`. */
  tryRateLimitedAction(action: LimitedAction, node: NodeId, everyMs: number, now: Now): boolean {
    const entry = this.#entries.get(node);
    if (entry === undefined || now.monotonicMs - entry.lastActionMs[action] < everyMs) return false;
    entry.lastActionMs[action] = now.monotonicMs;
    return true;
  }

  /** Converts an entry to the message that is gossiped to other members. */
  rumourOf(entry: RosterEntry, now: Now, accuser?: NodeId): Rumour {
    const { member } = entry;
    if (isGone(member)) return { kind: "rumour", member, ageMs: now.monotonicMs - entry.goneSinceMs };
    return accuser === undefined ? { kind: "rumour", member } : { kind: "rumour", member, accuser };
  }

  /** Drops expired tombstones, and returns their members. */
  reap(now: Now): Member[] {
    const expired = [...this.#entries.values()].filter(
      ({ member, goneSinceMs }) => isGone(member) && now.monotonicMs - goneSinceMs >= this.#config.tombstoneMs,
    );
    for (const entry of expired) this.#drop(entry);
    return expired.map(({ member }) => member);
  }

  /** The nodes that were dropped since the last call. */
  takeForgotten(): NodeId[] {
    const forgotten = this.#forgotten;
    if (forgotten.length > 0) this.#forgotten = [];
    return forgotten;
  }

  #replace(entry: RosterEntry, member: Member, goneSinceMs: number): OfferResult {
    const previous = entry.member;
    const hasRestarted = member.boot !== previous.boot;
    // A restarted node is not held to the rate limits of its previous process.
    if (hasRestarted) entry.lastActionMs = noActionsYet();
    // A tombstone keeps its age when it is updated within the same boot.
    if (!isGone(previous) || hasRestarted) entry.goneSinceMs = goneSinceMs;
    entry.member = member;
    this.#onRecordChanged(previous, member);
    return { kind: "applied", previous };
  }

  #add(member: Member, ageMs: number, now: Now): OfferResult {
    if (isGone(member) && ageMs >= this.#config.tombstoneMs) return { kind: "expired" };
    if (this.#entries.size >= this.#config.membersMax && !this.#makeRoom()) return { kind: "full" };
    this.#entries.set(member.nodeId, {
      member,
      goneSinceMs: now.monotonicMs - ageMs,
      heardMs: NEVER,
      unansweredPings: 0,
      rtt: new Rtt(),
      lastActionMs: noActionsYet(),
    });
    this.#onRecordChanged(undefined, member);
    return { kind: "applied", previous: undefined };
  }

  /** Drops the oldest tombstone. Returns false if there is none. */
  #makeRoom(): boolean {
    const gone = [...this.#entries.values()].filter(({ member }) => isGone(member));
    const oldest = gone.sort((a, b) => a.goneSinceMs - b.goneSinceMs)[0];
    if (oldest !== undefined) this.#drop(oldest);
    return oldest !== undefined;
  }

  #drop(entry: RosterEntry): void {
    this.#entries.delete(entry.member.nodeId);
    this.#forgotten.push(entry.member.nodeId);
    this.#onRecordChanged(entry.member, undefined);
  }

  #setSelf(self: Member): void {
    this.#onRecordChanged(this.#self, self);
    this.#self = self;
  }

  /** Updates the hash, which is the sum of all records' hashes modulo 2^32, and clears the cached lists. */
  #onRecordChanged(before: Member | undefined, after: Member | undefined): void {
    const removed = before === undefined ? 0 : recordHash(before);
    const added = after === undefined ? 0 : recordHash(after);
    this.#hash = (this.#hash - removed + added) >>> 0;
    this.#present = this.#gone = undefined;
  }
}

function noActionsYet(): Record<LimitedAction, number> {
  return { accuse: NEVER, exchange: NEVER, roster: NEVER };
}

function recordHash({ nodeId, boot, incarnation, state, address, meta }: Member): number {
  const hashedState = state === "suspect" ? "alive" : state;
  return hash32(`${nodeId}|${boot}|${incarnation}|${hashedState}|${address}|${meta.api}`);
}
