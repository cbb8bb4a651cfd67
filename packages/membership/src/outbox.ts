/**
 * Collects the effects of one step of the membership protocol, such as datagrams to send and timers to set, until
 * `Membership.handle` returns them to the code that does the I/O (the driver). It fills the spare room in each datagram
 * with rumours, which are news about members' states. It also remembers the latest timer of each periodic task, so that
 * superseded timers can be ignored when they fire.
 */
import { assert, type ClusterId, type NodeId, type Now, type Rng } from "@patina/base";
import type { MembershipConfig } from "./config.js";
import { Dissemination } from "./dissemination.js";
import { isGone, type Member, type MemberState } from "./member.js";
import { encodeHeader, encodeMessage, type Message } from "./message.js";
import type { Roster } from "./roster.js";

type Periodic = "probe" | "gossip" | "join" | "reconnect" | "reap";

/** `atMs` is when the timer is due on the monotonic clock. A timer that fires much later reveals a process stall. */
export type MembershipTimer =
  | { readonly kind: Periodic; readonly atMs: number }
  | { readonly kind: "direct" | "relay"; readonly atMs: number; readonly seq: number }
  | { readonly kind: "suspicion"; readonly atMs: number; readonly node: NodeId };

export type RefusedReason = "foreign-cluster" | "malformed" | "oversized" | "misdirected" | "implausible";

export type MembershipEffect =
  | { readonly kind: "datagram"; readonly to: string; readonly bytes: Uint8Array }
  | { readonly kind: "wake"; readonly afterMs: number; readonly timer: MembershipTimer }
  | { readonly kind: "member"; readonly member: Member; readonly previous: MemberState | undefined }
  /** The record of a dead or departed node has expired or was dropped for space, so `members()` no longer lists it. */
  | { readonly kind: "forgotten"; readonly node: NodeId }
  /** Whether the member may be given work for others, such as relaying. Members are fit until reported otherwise. */
  | { readonly kind: "fitness"; readonly node: NodeId; readonly isFit: boolean }
  /** This host's load has changed. Intervals of periodic work should be multiplied by `factor`, which is normally 1. */
  | { readonly kind: "slowdown"; readonly factor: number }
  | { readonly kind: "refused"; readonly from: string; readonly reason: RefusedReason }
  /**
   * The other members are ignoring this process, because they know of a later start of this node that has since died or
   * left. This happens when a node starts from an old copy of its disk with a clock that was set back. The driver must
   * restart the process with a boot number above `boot`.
   */
  | { readonly kind: "outlived"; readonly boot: number };

export class Outbox {
  readonly #config: MembershipConfig;
  readonly #cluster: ClusterId;
  readonly #roster: Roster;
  readonly #rumours: Dissemination;
  /** When the latest timer of each periodic task is due. A task without an entry has no pending timer. */
  readonly #currentMs = new Map<Periodic, number>();
  #effects: MembershipEffect[] = [];
  // The next ping's number. It starts at random, so that acks for an earlier process or another node do not match.
  #seq: number;
  /** The target of each recent ping, by sequence number. */
  readonly #pinged = new Map<number, NodeId>();

  constructor(config: MembershipConfig, cluster: ClusterId, roster: Roster, rng: Rng) {
    this.#config = config;
    this.#cluster = cluster;
    this.#roster = roster;
    this.#rumours = new Dissemination(config);
    this.#seq = rng.u32();
  }

  get hasRumours(): boolean {
    return this.#rumours.size > 0;
  }

  /** The effects since the last call, in order. */
  drain(): MembershipEffect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  member(member: Member, previous: MemberState | undefined): void {
    this.#effects.push({ kind: "member", member, previous });
  }

  forgotten(node: NodeId): void {
    this.#effects.push({ kind: "forgotten", node });
  }

  fitness(node: NodeId, isFit: boolean): void {
    this.#effects.push({ kind: "fitness", node, isFit });
  }

  slowdown(factor: number): void {
    this.#effects.push({ kind: "slowdown", factor });
  }

  refused(from: string, reason: RefusedReason): void {
    this.#effects.push({ kind: "refused", from, reason });
  }

  outlived(boot: number): void {
    this.#effects.push({ kind: "outlived", boot });
  }

  wake(timer: MembershipTimer, now: Now): void {
    this.#effects.push({ kind: "wake", afterMs: Math.max(0, timer.atMs - now.monotonicMs), timer });
  }

  /** Schedules a periodic timer. It replaces the previous one of its kind. */
  arm(kind: Periodic, afterMs: number, now: Now): void {
    const atMs = now.monotonicMs + afterMs;
    this.#currentMs.set(kind, atMs);
    this.wake({ kind, atMs }, now);
  }

  /** Whether this is the most recently scheduled timer of its kind. Returns true only once per timer. */
  isCurrent(kind: Periodic, atMs: number): boolean {
    return this.#currentMs.get(kind) === atMs && this.#currentMs.delete(kind);
  }

  /** Queues a rumour about a node, and makes sure that the gossip timer runs. */
  spread(node: NodeId, accuser: NodeId | undefined, now: Now): void {
    this.#rumours.add(node, accuser);
    if (!this.#currentMs.has("gossip")) this.arm("gossip", this.#config.gossipIntervalMs, now);
  }

  /**
   * Pings a node, and returns the sequence number of the expected ack. A target that is considered suspect or dead is
   * also told so, which lets it refute that in its response.
   */
  ping(target: NodeId, address: string, now: Now, accuser?: NodeId): number {
    const seq = this.#seq;
    this.#seq = (this.#seq + 1) % 0x1_0000_0000;
    this.#pinged.set(seq, target);
    for (const oldest of this.#pinged.keys()) {
      if (this.#pinged.size <= this.#config.pingsRememberedMax) break;
      this.#pinged.delete(oldest);
    }
    const messages: Message[] = [{ kind: "ping", seq, target, rosterHash: this.#roster.hash }];
    const entry = this.#roster.get(target);
    if (entry !== undefined) entry.unansweredPings = (entry.unansweredPings ?? 0) + 1;
    if (entry !== undefined && entry.member.state !== "alive") {
      messages.push(this.#roster.rumourOf(entry, now, accuser));
    }
    this.send(address, messages, now);
    return seq;
  }

  /** Whether an ack of this number answers one of our latest pings, and comes from the node that we pinged. */
  isAnswer(seq: number, sender: NodeId): boolean {
    return this.#pinged.get(seq) === sender;
  }

  /** Sends one datagram with these messages, and fills the rest with rumours. */
  send(to: string, messages: readonly Message[], now: Now): void {
    const datagram = new DatagramBuilder(encodeHeader(this.#cluster, this.#roster.self), this.#config.datagramBytesMax);
    for (const message of messages) {
      const fits = datagram.add(encodeMessage(message));
      assert(fits, "one step's messages fit into a datagram");
    }
    const alreadySent = new Set(messages.map((message) => (message.kind === "rumour" ? message.member.nodeId : "")));
    // The callback returns true if the rumour counts as sent, and false if the datagram is full.
    this.#rumours.fill(this.#roster.clusterSize, (node, accuser) => {
      const entry = this.#roster.get(node);
      if (alreadySent.has(node)) return true;
      // The node has since been forgotten, or it is this node, whose record is in the header.
      if (entry === undefined) return true;
      return datagram.add(encodeMessage(this.#roster.rumourOf(entry, now, accuser)));
    });
    this.#effects.push({ kind: "datagram", to, bytes: datagram.done() });
  }

  /**
   * Sends the messages in `first`, followed by the member list (the roster) from `startIndex` on, in at most
   * `rosterDatagramsMax` datagrams. At least one datagram is sent, even if it has only a header.
   */
  sendRoster(to: string, startIndex: number, first: readonly Message[], now: Now): void {
    const header = encodeHeader(this.#cluster, this.#roster.self);
    const members = this.#roster.all();
    const rotated = [...members.slice(startIndex), ...members.slice(0, startIndex)];
    const encoded = rotated.flatMap(({ nodeId }) => {
      const entry = this.#roster.get(nodeId);
      return entry === undefined ? [] : [encodeMessage(this.#roster.rumourOf(entry, now))];
    });
    let extraDatagramsLeft = this.#config.rosterDatagramsMax - 1;
    let datagram = new DatagramBuilder(header, this.#config.datagramBytesMax);
    for (const message of [...first.map(encodeMessage), ...encoded]) {
      if (datagram.add(message)) continue;
      if (extraDatagramsLeft-- === 0) break;
      this.#effects.push({ kind: "datagram", to, bytes: datagram.done() });
      datagram = new DatagramBuilder(header, this.#config.datagramBytesMax);
      datagram.add(message);
    }
    this.#effects.push({ kind: "datagram", to, bytes: datagram.done() });
  }

  /** Tells a node that it is considered suspect or dead, so that it can refute that. This is rate-limited per node. */
  accuse(node: NodeId, accuser: NodeId | undefined, now: Now): void {
    const entry = this.#roster.get(node);
    if (entry === undefined || !this.#roster.may("accuse", node, this.#config.accusationIntervalMs, now)) return;
    // A ping carries the accusation with it. A node that is recorded as alive only gets its record, from which an
    // outdated process learns of a later start.
    if (entry.member.state === "suspect" || isGone(entry.member)) {
      this.ping(node, entry.member.address, now, accuser);
    } else this.send(entry.member.address, [this.#roster.rumourOf(entry, now)], now);
  }
}

/** A datagram that is being filled up to its limit. */
class DatagramBuilder {
  readonly #bytesMax: number;
  readonly #parts: Uint8Array[];
  #length: number;

  constructor(header: Uint8Array, bytesMax: number) {
    assert(header.length <= bytesMax, "a header fits into a datagram");
    this.#bytesMax = bytesMax;
    this.#parts = [header];
    this.#length = header.length;
  }

  /** Appends a message. Returns false, and changes nothing, if the message does not fit. */
  add(message: Uint8Array): boolean {
    if (this.#length + message.length > this.#bytesMax) return false;
    this.#parts.push(message);
    this.#length += message.length;
    return true;
  }

  done(): Uint8Array {
    const bytes = new Uint8Array(this.#length);
    let at = 0;
    for (const part of this.#parts) {
      bytes.set(part, at);
      at += part.length;
    }
    return bytes;
  }
}
