/**
 * The entry point of the membership protocol, which tracks the cluster's members and detects failures. It implements
 * SWIM over datagrams (Das, Gupta and Motivala, 2002) with the Lifeguard extensions.
 *
 * The class does no I/O. Its driver (the daemon or the simulator) passes each event to `handle`, and carries out the
 * returned effects, such as sending a datagram or setting a timer. This file routes the events to the files that make
 * the decisions:
 *
 *   datagram ─► message ─► member-state ─► roster (the member list)
 *                            ▲   └─► suspicion
 *                      probe, relay
 *
 * - `health` decides how far this node trusts its own observations.
 * - `outbox` collects the effects: timers, member events, and datagrams filled with rumours (news about members).
 * - `join` chooses the addresses to contact, both at startup and later.
 */
import { assert, type ClusterId, MalformedError, type NodeId, type Now, type Rng, unreachable } from "@patina/base";
import { checkMembershipConfig, type MembershipConfig } from "./config.js";
import { PushPull } from "./push-pull.js";
import { FlapDetector } from "./flap-detection.js";
import { LocalHealth } from "./health.js";
import { JoinAddresses } from "./join.js";
import { MemberStateMachine } from "./member-state.js";
import { isAddress, isGone, type Member, type MemberMeta } from "./member.js";
import { type Datagram, decodeDatagram, type Message } from "./message.js";
import { type MembershipEffect, type MembershipTimer, Outbox, type RefusedReason } from "./outbox.js";
import { Probe } from "./probe.js";
import { Relays } from "./relay.js";
import { Roster } from "./roster.js";

export type MembershipInput =
  | { readonly kind: "start" }
  | { readonly kind: "datagram"; readonly from: string; readonly bytes: Uint8Array }
  | { readonly kind: "wake"; readonly timer: MembershipTimer }
  | { readonly kind: "leave" }
  /** An authenticated frame arrived on a replication stream from the node. Like an ack, it proves the node alive. */
  | { readonly kind: "heard"; readonly node: NodeId }
  /**
   * The node's stream broke and its port refuses connections, so its process has exited or the network path is broken.
   */
  | { readonly kind: "unreachable"; readonly node: NodeId }
  /** A member may be listening at this address. It is contacted once, in the same way as a seed. */
  | { readonly kind: "call"; readonly address: string }
  /** How far this agent's main thread is lagging. Every ack reports the value to other members. */
  | { readonly kind: "lag"; readonly lagMs: number };

export interface MembershipOptions {
  readonly cluster: ClusterId;
  /** `boot` must be greater than at every earlier start, and on disk before the first datagram. */
  readonly self: {
    readonly nodeId: NodeId;
    readonly boot: number;
    readonly address: string;
    readonly meta: MemberMeta;
  };
  /** Addresses to join through. Our own address among them is ignored. */
  readonly seeds: readonly string[];
  /**
   * The result of `members()` before the restart. Dead and departed members stay recorded, and the rest are contacted.
   */
  readonly remembered?: readonly Member[];
  readonly config: MembershipConfig;
  readonly rng: Rng;
}

const UNHEARD_AFTER_PINGS = 3;

export class Membership {
  readonly #cluster: ClusterId;
  readonly #config: MembershipConfig;
  readonly #remembered: readonly Member[];
  readonly #rng: Rng;
  readonly #roster: Roster;
  readonly #outbox: Outbox;
  readonly #health: LocalHealth;
  readonly #memberStates: MemberStateMachine;
  readonly #probe: Probe;
  readonly #relays: Relays;
  readonly #joinAddresses: JoinAddresses;
  readonly #pushPull: PushPull;
  readonly #flapDetector: FlapDetector;
  #lagMs = 0;
  #phase: "new" | "running" | "left" = "new";
  #stallHandledMs = -Infinity; // Timers due before this are late because of a stall that was already handled.

  constructor({ cluster, self, seeds, remembered = [], config, rng }: MembershipOptions) {
    checkMembershipConfig(config);
    assert(isAddress(self.address) && self.address.length <= config.addressBytesMax, "our address is host:port");
    assert(/^[\x21-\x7e]*$/.test(self.meta.api), "our api address is plain ASCII");
    assert(self.meta.api.length <= config.apiBytesMax, "our api address is within its limit");
    this.#cluster = cluster;
    this.#config = config;
    this.#rng = rng;
    this.#remembered = remembered.filter(({ nodeId }) => nodeId !== self.nodeId);
    this.#roster = new Roster(config, { ...self, incarnation: 0, state: "alive" });
    this.#outbox = new Outbox(config, cluster, this.#roster, rng.fork());
    this.#health = new LocalHealth(config);
    this.#flapDetector = new FlapDetector(config, this.#outbox);
    this.#memberStates = new MemberStateMachine(config, this.#roster, this.#health, this.#outbox, this.#flapDetector);
    this.#probe = new Probe(config, this.#roster, this.#health, this.#outbox, rng.fork());
    this.#relays = new Relays(config, this.#roster, this.#outbox);
    this.#pushPull = new PushPull(config, this.#roster, this.#outbox, rng.fork());
    this.#joinAddresses = new JoinAddresses(config, seeds, this.#remembered, rng.fork());
  }

  /**
   * Handles one input, and returns the effects to carry out. Inputs before `start` and after `leave` are ignored. The
   * driver must deliver all pending datagrams before a timer (`wake`), or a member whose ack has already arrived could
   * be suspected.
   */
  handle(input: MembershipInput, now: Now): MembershipEffect[] {
    if (input.kind === "start") this.#start(now);
    else if (this.#phase === "running") this.#step(input, now);
    for (const node of this.#roster.takeForgotten()) {
      this.#flapDetector.forget(node);
      this.#outbox.forgotten(node);
    }
    return this.#outbox.drain();
  }

  /** All other known members, including dead and left ones, sorted by node id. */
  members(): readonly Member[] {
    return this.#roster.all();
  }

  /** The other members that are alive or suspect, sorted by node id. */
  aliveMembers(): readonly Member[] {
    return this.#roster.present();
  }

  /** The smoothed round-trip time to each alive or suspect member that has responded to a probe. */
  roundTripsMs(): Map<NodeId, number> {
    const roundTrips = this.#roster
      .present()
      .map(({ nodeId }) => [nodeId, this.#roster.get(nodeId)?.rtt.smoothedMs] as const);
    return new Map(roundTrips.flatMap(([nodeId, ms]) => (ms === undefined ? [] : [[nodeId, ms]])));
  }

  /**
   * The members whose datagrams are not reaching this node. They still count as live because of their replication
   * streams or other members' reports.
   */
  unheard(): NodeId[] {
    const isUnheard = (node: NodeId): boolean => (this.#roster.get(node)?.unansweredPings ?? 0) >= UNHEARD_AFTER_PINGS;
    return this.#roster.present().flatMap(({ nodeId }) => (isUnheard(nodeId) ? nodeId : []));
  }

  self(): Member {
    return this.#roster.self;
  }

  /** 0 is the best. `localHealthMax` means that this node considers itself the faulty one. */
  get localHealth(): number {
    return this.#health.score;
  }

  #step(input: Exclude<MembershipInput, { kind: "start" }>, now: Now): void {
    switch (input.kind) {
      case "datagram":
        return this.#onDatagram(input.from, input.bytes, now);
      case "wake":
        this.#checkLate(input.timer, now);
        return this.#onWake(input.timer, now);
      case "heard":
        return this.#onHeard(input.node, now);
      case "unreachable":
        return this.#onUnreachable(input.node, now);
      case "call":
        return this.#outbox.send(input.address, [{ kind: "roster-request" }], now);
      case "lag":
        this.#lagMs = Math.max(0, Math.round(input.lagMs));
        return;
      case "leave":
        return this.#leave(now);
      default:
        return unreachable(input);
    }
  }

  #start(now: Now): void {
    assert(this.#phase === "new", "a membership starts once");
    this.#phase = "running";
    for (const member of this.#remembered) {
      if (!isGone(member)) continue;
      const offer = this.#roster.offer({ kind: "rumour", member }, true, now);
      // The driver also has to know which members are gone.
      if (offer.kind === "applied") this.#outbox.member(member, undefined);
    }
    this.#join(now);
    // No member is suspect yet, so there are no accusers.
    this.#probe.beginRound(now, () => undefined);
    this.#outbox.arm("reconnect", this.#config.reconnectIntervalMs, now);
    this.#outbox.arm("reap", this.#config.reapIntervalMs, now);
  }

  #leave(now: Now): void {
    this.#roster.leave();
    this.#phase = "left";
    const membersToTell = this.#rng.shuffle(this.#roster.present()).slice(0, this.#config.leaveFanout);
    for (const { address } of membersToTell) this.#outbox.send(address, [], now); // The header says that we left.
  }

  #onDatagram(from: string, bytes: Uint8Array, now: Now): void {
    const datagram = this.#readDatagram(bytes, now);
    if (typeof datagram === "string") {
      this.#outbox.refused(from, datagram);
      return;
    }
    const { sender, messages } = datagram;
    // One of the seed addresses turned out to be this node's own.
    if (sender.nodeId === this.#roster.self.nodeId) return;
    this.#memberStates.hearSender(sender, now);
    const entry = this.#roster.get(sender.nodeId);
    if (entry !== undefined) entry.unansweredPings = 0;
    if (messages.some((each) => this.#isMeantForUs(each, sender)))
      this.#noteSignOfLife(sender.nodeId, sender.boot, now);
    for (const message of messages) this.#onMessage(message, sender, from, now);
  }

  /**
   * Whether the message was provably addressed to this node. Encryption authenticates only the sender, so a datagram
   * that was captured on its way to another node could be replayed here. That must not count as a sign of life.
   */
  #isMeantForUs(message: Message, sender: Member): boolean {
    if (message.kind === "ack") return this.#outbox.isAnswer(message.seq, sender.nodeId);
    return message.kind === "ping"; // `#readDatagram` has already rejected pings for other nodes.
  }

  /** Decodes and validates a datagram. Returns the reason if it is rejected. */
  #readDatagram(bytes: Uint8Array, now: Now): Datagram | RefusedReason {
    if (bytes.length > this.#config.datagramBytesMax) return "oversized";
    const datagram = this.#decode(bytes);
    if (typeof datagram === "string") return datagram;
    const self = this.#roster.self;
    if (!this.#roster.isPlausible(datagram.sender, now)) return "implausible";
    // A later boot with this node's own id can only be a clone.
    if (datagram.sender.nodeId === self.nodeId && datagram.sender.boot > self.boot) return "implausible";
    const isMisdirected = datagram.messages.some((each) => each.kind === "ping" && each.target !== self.nodeId);
    return isMisdirected ? "misdirected" : datagram;
  }

  #decode(bytes: Uint8Array): Datagram | RefusedReason {
    try {
      return decodeDatagram(bytes, this.#cluster, this.#config);
    } catch (error) {
      if (error instanceof MalformedError) return "malformed";
      throw error;
    }
  }

  #onMessage(message: Message, sender: Member, from: string, now: Now): void {
    switch (message.kind) {
      case "ping": {
        const ack = { kind: "ack", seq: message.seq, rosterHash: this.#roster.hash, lagMs: this.#lagMs } as const;
        return this.#outbox.send(sender.address, [ack], now);
      }
      case "ack":
        // The ack is too late, or meant for another member.
        if (!this.#outbox.isAnswer(message.seq, sender.nodeId)) return;
        // An ack from an older process, started from an old copy of the node's disk, does not prove the latest one
        // alive.
        if (!this.#isLatestBoot(sender)) return;
        this.#probe.onAck(sender.nodeId, message.seq, now);
        this.#relays.onAck(sender.nodeId, message.seq, now);
        this.#flapDetector.noteLag(sender.nodeId, message.lagMs, now);
        return this.#pushPull.compare(sender, message.rosterHash, now);
      case "ping-request":
        return this.#relays.probeFor(sender.address, message, now);
      case "relayed-ack":
        return this.#probe.onRelayedAck(message.target, message.seq);
      case "nack":
        return this.#probe.onNack(sender.nodeId, message.seq);
      case "roster-request":
        return this.#pushPull.answer(sender, now);
      case "rumour":
        if (!this.#memberStates.hearRumour(message, sender, now)) this.#outbox.refused(from, "implausible");
        return;
      default:
        return unreachable(message);
    }
  }

  #onWake(timer: MembershipTimer, now: Now): void {
    switch (timer.kind) {
      case "direct":
        return this.#probe.askHelpers(timer.seq, now);
      case "relay":
        return this.#relays.onTimeout(timer.seq, now);
      case "suspicion":
        return this.#memberStates.onSuspicionWake(timer.node, timer.atMs, now);
      case "probe":
      case "gossip":
      case "join":
      case "reconnect":
      case "reap":
        if (this.#outbox.isCurrent(timer.kind, timer.atMs)) this.#onPeriod(timer.kind, now);
        return;
      default:
        return unreachable(timer);
    }
  }

  #onPeriod(kind: "probe" | "gossip" | "join" | "reconnect" | "reap", now: Now): void {
    switch (kind) {
      case "probe":
        for (const silent of this.#probe.endRound()) this.#memberStates.accuse(silent, now);
        return this.#probe.beginRound(now, (node) => this.#memberStates.accuserOf(node));
      case "gossip":
        return this.#gossip(now);
      case "join":
        return this.#join(now);
      case "reconnect":
        return this.#reconnect(now);
      case "reap":
        this.#joinAddresses.noteForgotten(this.#roster.reap(now));
        this.#flapDetector.review(now);
        return this.#outbox.arm("reap", this.#config.reapIntervalMs, now);
      default:
        return unreachable(kind);
    }
  }

  #gossip(now: Now): void {
    const peers = this.#rng.shuffle(this.#roster.present()).slice(0, this.#config.gossipFanout);
    // The outbox fills each empty datagram with rumours. Once none are left, the next rumour restarts the timer.
    for (const { address } of peers) if (this.#outbox.hasRumours) this.#outbox.send(address, [], now);
    if (!this.#outbox.hasRumours || peers.length === 0) return;
    this.#outbox.arm("gossip", this.#config.gossipIntervalMs * this.#health.slowdown, now);
  }

  #join(now: Now): void {
    for (const address of this.#joinAddresses.next(this.#roster)) {
      this.#outbox.send(address, [{ kind: "roster-request" }], now);
    }
    this.#outbox.arm("join", this.#joinAddresses.delayMs(), now);
  }

  /**
   * Contacts one random dead or departed member, since no other message is sent to such members. A dead member may only
   * have been unreachable. A departed member may be back with an old disk and a lower boot number, and would be ignored
   * until it learns of that.
   */
  #reconnect(now: Now): void {
    const gone = this.#rng.pick(this.#roster.gone());
    const entry = gone === undefined ? undefined : this.#roster.get(gone.nodeId);
    if (entry !== undefined) {
      const accusation = this.#roster.rumourOf(entry, now);
      this.#outbox.send(entry.member.address, [accusation, { kind: "roster-request" }], now);
    }
    this.#outbox.arm("reconnect", this.#config.reconnectIntervalMs, now);
  }

  #onHeard(node: NodeId, now: Now): void {
    const entry = this.#roster.get(node);
    if (entry === undefined) return;
    this.#noteSignOfLife(node, entry.member.boot, now);
    // The member is evidently running, but only it can refute its record, so it is told what that record says.
    if (entry.member.state !== "alive") this.#outbox.accuse(node, this.#memberStates.accuserOf(node), now);
  }

  /** Suspects the member immediately, without waiting for a probe. The usual suspicion timeout applies. */
  #onUnreachable(node: NodeId, now: Now): void {
    const entry = this.#roster.get(node);
    if (entry !== undefined) this.#memberStates.accuse(entry.member, now);
  }

  #isLatestBoot({ nodeId, boot }: Member): boolean {
    return this.#roster.get(nodeId)?.member.boot === boot;
  }

  #noteSignOfLife(node: NodeId, boot: number, now: Now): void {
    const entry = this.#roster.get(node);
    if (entry === undefined || entry.member.boot !== boot) return; // An older process of the node proves nothing.
    entry.heardMs = now.monotonicMs;
    this.#probe.onSignOfLife(node);
  }

  #noteDelay(lateMs: number): void {
    const before = this.#health.slowdown;
    this.#health.noteDelay(lateMs, this.#roster.clusterSize);
    if (this.#health.slowdown !== before) this.#outbox.slowdown(this.#health.slowdown);
  }

  /**
   * Detects from a late timer that this process has stalled. It read no datagrams during the stall, so it cancels its
   * probes, extends its suspicions and lowers its own health instead of blaming other members.
   */
  #checkLate(timer: MembershipTimer, now: Now): void {
    const lateMs = now.monotonicMs - timer.atMs;
    // The reconnect timer has a fixed interval, so its delays give a regular sample of this host's load.
    if (timer.kind === "reconnect") this.#noteDelay(lateMs);
    if (lateMs <= this.#config.lateTickMs || timer.atMs <= this.#stallHandledMs) return;
    this.#stallHandledMs = now.monotonicMs;
    this.#probe.cancel();
    this.#relays.cancel();
    this.#memberStates.extend(lateMs + this.#config.probeIntervalMs); // Adds time to read the waiting datagrams.
    this.#health.worsen();
  }
}
