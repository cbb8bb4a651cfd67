/**
 * Runs SWIM's indirect probes on behalf of other members. When a member gets no ack from a target, it asks this node to
 * ping the target instead. This node responds with a relayed ack if the target answers, and with a nack if the ping
 * times out.
 */
import type { NodeId, Now } from "@patina/base";
import type { MembershipConfig } from "./config.ts";
import type { Outbox } from "./outbox.ts";
import type { Roster } from "./roster.ts";

interface Relay {
  readonly target: NodeId;
  /** The address of the member that requested the probe. */
  readonly asker: string;
  /** The sequence number of the request, which the response must repeat. */
  readonly askerSeq: number;
}

export interface PingRequest {
  readonly seq: number;
  readonly target: NodeId;
  readonly address: string;
}

export class Relays {
  readonly #config: MembershipConfig;
  readonly #roster: Roster;
  readonly #outbox: Outbox;
  /** The running probes, by the sequence number of this node's own ping. */
  readonly #relays = new Map<number, Relay>();

  constructor(config: MembershipConfig, roster: Roster, outbox: Outbox) {
    this.#config = config;
    this.#roster = roster;
    this.#outbox = outbox;
  }

  /**
   * Probes `target` for the member at `asker`. The request is dropped if `relaysMax` probes are running, or if the
   * target is this node.
   */
  probeFor(asker: string, { seq, target, address }: PingRequest, now: Now): void {
    if (this.#relays.size >= this.#config.relaysMax || target === this.#roster.self.nodeId) return;
    const ownSeq = this.#outbox.ping(target, address, now);
    this.#relays.set(ownSeq, { target, asker, askerSeq: seq });
    const { directTimeoutMinMs, relayTimeoutMaxMs } = this.#config;
    const timeoutMs = this.#roster.get(target)?.rtt.timeoutMs(directTimeoutMinMs, relayTimeoutMaxMs);
    const atMs = now.monotonicMs + (timeoutMs ?? relayTimeoutMaxMs);
    this.#outbox.setTimer({ kind: "relay", atMs, seq: ownSeq }, now);
  }

  onAck(sender: NodeId, seq: number, now: Now): void {
    const relay = this.#relays.get(seq);
    if (relay === undefined || relay.target !== sender) return;
    this.#relays.delete(seq);
    const { askerSeq, asker, target } = relay;
    this.#outbox.send(asker, [{ kind: "relayed-ack", seq: askerSeq, target }], now);
  }

  onTimeout(seq: number, now: Now): void {
    const relay = this.#relays.get(seq);
    if (!this.#relays.delete(seq) || relay === undefined) return;
    this.#outbox.send(relay.asker, [{ kind: "nack", seq: relay.askerSeq }], now);
  }

  /**
   * Abandons all probes after this process has stalled. A nack could be wrong, because the ack may simply be unread.
   */
  cancel(): void {
    this.#relays.clear();
  }
}
