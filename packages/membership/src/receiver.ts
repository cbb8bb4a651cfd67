/**
 * Handles what other members send to this node in the membership protocol (SWIM). `Membership` passes in each datagram,
 * which has the sender's own record in its header, followed by messages. There are four steps:
 *
 * 1. Decode and validate the datagram.
 * 2. Merge the sender's record into the roster, which is this node's list of members.
 * 3. If the datagram was provably addressed to this node, count it as a sign of life of the sender.
 * 4. Act on each message. For example, a ping gets an ack, and a rumour (news about a member) updates the roster.
 *
 * A record's `boot` number grows with each start of the node's process. Only the latest process can prove a node alive.
 */
import { type ClusterId, type NodeId, type Now, unreachable } from "@patina/base";
import type { MembershipConfig } from "./config.ts";
import { readValidDatagram } from "./datagram-validation.ts";
import type { FlapDetector } from "./flap-detection.ts";
import type { Inquiries } from "./inquiries.ts";
import type { MemberStateMachine } from "./member-state.ts";
import type { Member } from "./member.ts";
import type { Message } from "./message.ts";
import type { Outbox } from "./outbox.ts";
import type { Probe } from "./probe.ts";
import type { PushPull } from "./push-pull.ts";
import type { Relays } from "./relay.ts";
import type { Roster } from "./roster.ts";

interface Components {
  readonly cluster: ClusterId;
  readonly config: MembershipConfig;
  readonly roster: Roster;
  readonly outbox: Outbox;
  readonly memberStates: MemberStateMachine;
  readonly probe: Probe;
  readonly relays: Relays;
  readonly inquiries: Inquiries;
  readonly pushPull: PushPull;
  readonly flapDetector: FlapDetector;
}

export class Receiver {
  readonly #components: Components;
  /** How far this agent's main thread is lagging. Every ack reports the value. */
  #lagMs = 0;

  constructor(components: Components) {
    this.#components = components;
  }

  onDatagram(from: string, bytes: Uint8Array, now: Now): void {
    const { roster, outbox, memberStates, probe } = this.#components;
    const datagram = readValidDatagram(bytes, this.#components, now);
    if (typeof datagram === "string") {
      outbox.reportRefusedDatagram(from, datagram);
      return;
    }
    const { sender, messages } = datagram;
    // One of the seed addresses turned out to be this node's own.
    if (sender.nodeId === roster.self.nodeId) return;
    const wasDead = roster.get(sender.nodeId)?.member.state === "dead";
    memberStates.hearSender(sender, now);
    const entry = roster.get(sender.nodeId);
    if (wasDead && entry?.member.state === "alive") probe.onMemberReturned(now);
    // This counts the pings since the sender's last datagram, so even a datagram that is no sign of life resets it.
    if (entry !== undefined) entry.unansweredPings = 0;
    if (messages.some((each) => this.#isMeantForUs(each, sender)))
      this.#noteSignOfLife(sender.nodeId, sender.boot, now);
    for (const message of messages) this.#onMessage(message, sender, from, now);
  }

  /** Handles a frame on the node's replication stream, which proves it alive just as an ack does. */
  onStreamActivity(node: NodeId, now: Now): void {
    const { roster, outbox, memberStates } = this.#components;
    const entry = roster.get(node);
    if (entry === undefined) return;
    this.#noteSignOfLife(node, entry.member.boot, now);
    // The roster has this running member as suspect or gone. Only the member itself can refute that, so tell it.
    if (entry.member.state !== "alive") outbox.inviteRefutation(node, memberStates.accuserOf(node), now);
  }

  setLag(lagMs: number): void {
    this.#lagMs = Math.max(0, Math.round(lagMs));
  }

  /**
   * Whether the message was provably addressed to this node. Encryption authenticates only the sender, so a datagram
   * that was captured on its way to another node could be replayed here. That must not count as a sign of life.
   */
  #isMeantForUs(message: Message, sender: Member): boolean {
    const { outbox } = this.#components;
    if (message.kind === "ack") return outbox.isAnswer(message.seq, sender.nodeId);
    return message.kind === "ping"; // Validation has already rejected pings for other nodes.
  }

  #onMessage(message: Message, sender: Member, from: string, now: Now): void {
    const { roster, outbox, memberStates, probe, relays, inquiries, pushPull } = this.#components;
    switch (message.kind) {
      case "ping": {
        const ack = { kind: "ack", seq: message.seq, rosterHash: roster.hash, lagMs: this.#lagMs } as const;
        return outbox.send(sender.address, [ack], now);
      }
      case "ack":
        return this.#onAck(message, sender, now);
      case "ping-request":
        return relays.probeFor(sender.address, message, now);
      case "relayed-ack": {
        const verifiedReturn = inquiries.onRelayedAck(sender.nodeId, message.target, message.seq);
        if (verifiedReturn !== undefined) memberStates.acceptReturn(verifiedReturn, now);
        return probe.onRelayedAck(message.target, message.seq);
      }
      case "nack":
        inquiries.onNack(sender.nodeId, message.seq, now);
        return probe.onNack(sender.nodeId, message.seq);
      case "roster-request":
        return pushPull.answer(sender, now);
      case "rumour":
        if (!memberStates.hearRumour(message, sender, now)) outbox.reportRefusedDatagram(from, "implausible");
        return;
      default:
        return unreachable(message);
    }
  }

  #onAck(ack: Extract<Message, { kind: "ack" }>, sender: Member, now: Now): void {
    const { outbox, probe, relays, pushPull, flapDetector } = this.#components;
    // The ack is too late, or meant for another member.
    if (!outbox.isAnswer(ack.seq, sender.nodeId)) return;
    // An ack from an older process, started from an old copy of the node's disk, does not prove the latest one
    // alive.
    if (!this.#isLatestBoot(sender)) return;
    // The ping belonged either to this node's own probe, or to one that it runs for another member (a relay).
    probe.onAck(sender.nodeId, ack.seq, now);
    relays.onAck(sender.nodeId, ack.seq, now);
    flapDetector.noteLag(sender.nodeId, ack.lagMs, now);
    // If the hashes show that the two rosters differ, the nodes exchange them.
    pushPull.exchangeIfDifferent(sender, ack.rosterHash, now);
  }

  #isLatestBoot({ nodeId, boot }: Member): boolean {
    const { roster } = this.#components;
    return roster.get(nodeId)?.member.boot === boot;
  }

  #noteSignOfLife(node: NodeId, boot: number, now: Now): void {
    const { roster, probe, inquiries } = this.#components;
    const entry = roster.get(node);
    if (entry === undefined || entry.member.boot !== boot) return; // An older process of the node proves nothing.
    entry.heardMs = now.monotonicMs;
    probe.onSignOfLife(node, now);
    inquiries.end(node);
  }
}
