/**
 * Collects the effects of one step of the membership protocol, until `Membership.handle` drains them and returns them
 * to the code that does the I/O. The protocol's components queue three kinds of effect here:
 *
 * - Events for the rest of the agent, such as "this member is now dead".
 * - Timers. They cannot be cancelled, so the outbox remembers each periodic task's latest timer, to ignore others.
 * - Datagrams. Each starts with this node's own record, and its spare room is filled with rumours, which are news about
 *   members. For example, after `queueRumour(b)`, the next few datagrams to any member also carry b's record.
 *
 * The records come from the roster, this node's list of members. An `accuser` is a member that suspects a node.
 */
import { assert, type ClusterId, type NodeId, type Now, type Rng } from "@patina/base";
import type { MembershipConfig } from "./config.ts";
import { DatagramBuilder, packRoster } from "./datagram-builder.ts";
import { Dissemination } from "./dissemination.ts";
import type { MembershipEffect, MembershipTimer, PeriodicTask, RefusedReason } from "./effects.ts";
import { isGone, type Member, type MemberState } from "./member.ts";
import { encodeHeader, encodeMessage, type Message } from "./message.ts";
import { RecentPings } from "./recent-pings.ts";
import type { Roster } from "./roster.ts";

export class Outbox {
  readonly #config: MembershipConfig;
  readonly #cluster: ClusterId;
  readonly #roster: Roster;
  readonly #rumours: Dissemination;
  /** When the latest timer of each periodic task is due. A task without an entry has no pending timer. */
  readonly #timerDueMs = new Map<PeriodicTask, number>();
  #effects: MembershipEffect[] = [];
  readonly #recentPings: RecentPings;

  constructor(config: MembershipConfig, cluster: ClusterId, roster: Roster, rng: Rng) {
    this.#config = config;
    this.#cluster = cluster;
    this.#roster = roster;
    this.#rumours = new Dissemination(config);
    this.#recentPings = new RecentPings(config.pingsRememberedMax, rng);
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

  /** Reports that a member is new, or that its record has changed. */
  reportMemberChange(member: Member, previous: MemberState | undefined): void {
    this.#effects.push({ kind: "member", member, previous });
  }

  reportForgotten(node: NodeId): void {
    this.#effects.push({ kind: "forgotten", node });
  }

  /** Reports whether a member is reliable enough to be given work for others, such as relaying changes. */
  reportFitness(node: NodeId, isFit: boolean): void {
    this.#effects.push({ kind: "fitness", node, isFit });
  }

  reportSilence(node: NodeId, isConfirmed: boolean): void {
    this.#effects.push({ kind: "silence", node, isConfirmed });
  }

  /** Tells the agent to stretch the intervals of its periodic work by `factor`, because of this host's load. */
  reportSlowdown(factor: number): void {
    this.#effects.push({ kind: "slowdown", factor });
  }

  reportRefusedDatagram(from: string, reason: RefusedReason): void {
    this.#effects.push({ kind: "refused", from, reason });
  }

  /** Call it if peers ignore this process, because they know of a later start of this node, number `boot`. */
  requestRestartAbove(boot: number): void {
    this.#effects.push({ kind: "outlived", boot });
  }

  setTimer(timer: MembershipTimer, now: Now): void {
    this.#effects.push({ kind: "wake", afterMs: Math.max(0, timer.atMs - now.monotonicMs), timer });
  }

  /** Sets the timer for a periodic task's next run. Any earlier timer of that task is ignored when it fires. */
  scheduleTask(kind: PeriodicTask, afterMs: number, now: Now): void {
    const atMs = now.monotonicMs + afterMs;
    this.#timerDueMs.set(kind, atMs);
    this.setTimer({ kind, atMs }, now);
  }

  /** Whether this is the most recently scheduled timer of its kind. Returns true only once per timer. */
  takeIfCurrent(kind: PeriodicTask, atMs: number): boolean {
    return this.#timerDueMs.get(kind) === atMs && this.#timerDueMs.delete(kind);
  }

  /** Queues a rumour about a node, and makes sure that the gossip timer runs. */
  queueRumour(node: NodeId, accuser: NodeId | undefined, now: Now): void {
    this.#rumours.add(node, accuser);
    if (!this.#timerDueMs.has("gossip")) this.scheduleTask("gossip", this.#config.gossipIntervalMs, now);
  }

  /**
   * Pings a node, and returns the sequence number of the expected ack. A target that is considered suspect or dead is
   * also told so, which lets it refute that in its response.
   */
  ping(target: NodeId, address: string, now: Now, accuser?: NodeId): number {
    const seq = this.#recentPings.add(target);
    const messages: Message[] = [{ kind: "ping", seq, target, rosterHash: this.#roster.hash }];
    const entry = this.#roster.get(target);
    if (entry !== undefined) {
      entry.unansweredPings++;
      if (entry.member.state !== "alive") messages.push(this.#roster.rumourOf(entry, now, accuser));
    }
    this.send(address, messages, now);
    return seq;
  }

  /** Whether an ack of this number answers one of our latest pings, and comes from the node that we pinged. */
  isAnswer(seq: number, sender: NodeId): boolean {
    return this.#recentPings.wasSentTo(seq, sender);
  }

  /** Sends one datagram with these messages, and fills the rest with rumours. */
  send(to: string, messages: readonly Message[], now: Now): void {
    const datagram = new DatagramBuilder(encodeHeader(this.#cluster, this.#roster.self), this.#config.datagramBytesMax);
    for (const message of messages) {
      const fits = datagram.add(encodeMessage(message));
      assert(fits, "one step's messages fit into a datagram");
    }
    const alreadySent = new Set<NodeId>();
    for (const message of messages) if (message.kind === "rumour") alreadySent.add(message.member.nodeId);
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
    const messages = [...first.map(encodeMessage), ...encoded];
    for (const bytes of packRoster(header, messages, this.#config)) this.#effects.push({ kind: "datagram", to, bytes });
  }

  /** Sends a node its own record, so that it can refute being suspect or dead. This is rate-limited per node. */
  inviteRefutation(node: NodeId, accuser: NodeId | undefined, now: Now): void {
    const entry = this.#roster.get(node);
    if (entry === undefined) return;
    if (!this.#roster.tryRateLimitedAction("accuse", node, this.#config.accusationIntervalMs, now)) return;
    const { member } = entry;
    if (member.state === "suspect" || isGone(member)) {
      this.ping(node, member.address, now, accuser); // The ping carries the record with it.
    } else {
      // The node is recorded as alive. From that record, an outdated process of the node learns of a later start.
      this.send(member.address, [this.#roster.rumourOf(entry, now)], now);
    }
  }
}
