/**
 * Collects everything that a step sends and schedules, until the step returns it. Fills each datagram with rumours up to its
 * limit, and remembers the current timer of each periodic task, so that older timers have no effect.
 */
import { assert, type ClusterId, type NodeId, type Now, type Rng } from "@patina/base";
import type { MembershipConfig } from "./config.js";
import { Dissemination } from "./dissemination.js";
import { isGone, type Member, type MemberState } from "./member.js";
import { encodeHeader, encodeMessage, type Message } from "./message.js";
import type { Roster } from "./roster.js";

type Periodic = "probe" | "gossip" | "join" | "reconnect" | "reap";

/** `atMs`: when the timer was due on the monotonic clock. The delay reveals a stall. */
export type MembershipTimer =
  | { readonly kind: Periodic; readonly atMs: number }
  | { readonly kind: "direct" | "relay"; readonly atMs: number; readonly seq: number }
  | { readonly kind: "suspicion"; readonly atMs: number; readonly node: NodeId };

export type RefusedReason = "foreign-cluster" | "malformed" | "oversized" | "misdirected" | "implausible";

export type MembershipEffect =
  | { readonly kind: "datagram"; readonly to: string; readonly bytes: Uint8Array }
  | { readonly kind: "wake"; readonly afterMs: number; readonly timer: MembershipTimer }
  | { readonly kind: "member"; readonly member: Member; readonly previous: MemberState | undefined }
  /** A tombstone has expired, or was dropped to make room: `members()` no longer lists the node. */
  | { readonly kind: "forgotten"; readonly node: NodeId }
  /** Whether this member may get work for others. Members are fit until this effect says otherwise. */
  | { readonly kind: "fitness"; readonly node: NodeId; readonly isFit: boolean }
  /** This host is overloaded, or no longer: its regular work should come so many times less often. */
  | { readonly kind: "slowdown"; readonly factor: number }
  | { readonly kind: "refused"; readonly from: string; readonly reason: RefusedReason }
  /**
   * The other members know a later start of this node, which is dead or has left, and therefore ignore this process. Its boot
   * number came from an old copy of its disk and a clock that was set back. The driver must end the process, and start it again
   * above that number.
   */
  | { readonly kind: "outlived"; readonly boot: number };

export class Outbox {
  readonly #config: MembershipConfig;
  readonly #cluster: ClusterId;
  readonly #roster: Roster;
  readonly #rumours: Dissemination;
  readonly #currentMs = new Map<Periodic, number>();
  #effects: MembershipEffect[] = [];
  #seq: number; // Starts at random, so that acks to an earlier process or to another node are recognized.
  /** The targets of the latest pings, by their number. */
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

  /** True once, for the timer that was armed last. */
  isCurrent(kind: Periodic, atMs: number): boolean {
    return this.#currentMs.get(kind) === atMs && this.#currentMs.delete(kind);
  }

  /** Queues a rumour about a node, and makes sure that the gossip timer runs. */
  spread(node: NodeId, accuser: NodeId | undefined, now: Now): void {
    this.#rumours.add(node, accuser);
    if (!this.#currentMs.has("gossip")) this.arm("gossip", this.#config.gossipIntervalMs, now);
  }

  /**
   * Pings a node. A suspect or dead target is also told about its state, so that its answer refutes it. Returns the number of
   * the expected ack.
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
    const known = this.#roster.get(target);
    if (known !== undefined) known.unansweredPings = (known.unansweredPings ?? 0) + 1;
    if (known !== undefined && known.member.state !== "alive") {
      messages.push(this.#roster.rumourOf(known, now, accuser));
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
    this.#rumours.fill(this.#roster.clusterSize, (node, accuser) => {
      const known = this.#roster.get(node);
      if (alreadySent.has(node)) return true;
      if (known === undefined) return true; // Forgotten meanwhile, or this node itself, whose record is in the header.
      return datagram.add(encodeMessage(this.#roster.rumourOf(known, now, accuser)));
    });
    this.#effects.push({ kind: "datagram", to, bytes: datagram.done() });
  }

  /**
   * Sends `first`, then the roster from `startIndex` on, in at most `rosterDatagramsMax` datagrams. Sends at least a header.
   */
  sendRoster(to: string, startIndex: number, first: readonly Message[], now: Now): void {
    const header = encodeHeader(this.#cluster, this.#roster.self);
    const members = this.#roster.all();
    const rotated = [...members.slice(startIndex), ...members.slice(0, startIndex)];
    const encoded = rotated.flatMap(({ nodeId }) => {
      const known = this.#roster.get(nodeId);
      return known === undefined ? [] : [encodeMessage(this.#roster.rumourOf(known, now))];
    });
    let left = this.#config.rosterDatagramsMax - 1;
    let datagram = new DatagramBuilder(header, this.#config.datagramBytesMax);
    for (const message of [...first.map(encodeMessage), ...encoded]) {
      if (datagram.add(message)) continue;
      if (left-- === 0) break;
      this.#effects.push({ kind: "datagram", to, bytes: datagram.done() });
      datagram = new DatagramBuilder(header, this.#config.datagramBytesMax);
      datagram.add(message);
    }
    this.#effects.push({ kind: "datagram", to, bytes: datagram.done() });
  }

  /** Tells a node that it is believed suspect or dead, at most once per interval. Its answer refutes it. */
  accuse(node: NodeId, accuser: NodeId | undefined, now: Now): void {
    const known = this.#roster.get(node);
    if (known === undefined || !this.#roster.may("accuse", node, this.#config.accusationIntervalMs, now)) return;
    if (known.member.state === "suspect" || isGone(known.member)) {
      this.ping(node, known.member.address, now, accuser);
    } else this.send(known.member.address, [this.#roster.rumourOf(known, now)], now);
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
