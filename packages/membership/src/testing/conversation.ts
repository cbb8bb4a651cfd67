/** One node under test, and two other members whose datagrams are written by hand. */
import { type NodeId, Rng } from "@patina/base";
import { defaultMembershipConfig } from "../config.ts";
import type { MembershipEffect } from "../effects.ts";
import type { Member } from "../member.ts";
import { Membership, type MembershipInput } from "../membership.ts";
import { decodeDatagram, encodeHeader, encodeMessage, type Message } from "../message.ts";

export const WALL_MS = 1_700_000_000_000;
export const cluster = { name: "iad", generation: 1 };
export const nodeIdOf = (index: number): NodeId => (index + 1).toString(16).padStart(32, "0");
export const addressOf = (index: number): string => `10.0.0.${index + 1}:7000`;

export const peer: Member = {
  nodeId: nodeIdOf(1),
  boot: 1,
  incarnation: 0,
  state: "alive",
  address: addressOf(1),
  meta: { api: "http://n1" },
};
export const third: Member = { ...peer, nodeId: nodeIdOf(2), address: addressOf(2) };

export function bytesOf(sender: Member, messages: readonly Message[], to = cluster): Uint8Array {
  return Uint8Array.from([encodeHeader(to, sender), ...messages.map(encodeMessage)].flatMap((part) => [...part]));
}

export class Conversation {
  nowMs = 0;
  clockMs = WALL_MS;
  readonly membership = new Membership({
    cluster,
    self: { nodeId: nodeIdOf(0), boot: 5, address: addressOf(0), meta: { api: "http://n0" } },
    seeds: [],
    config: defaultMembershipConfig,
    rng: new Rng(1),
  });

  constructor() {
    this.handle({ kind: "start" });
  }

  handle(input: MembershipInput): MembershipEffect[] {
    return this.membership.handle(input, { monotonicMs: this.nowMs, wallMs: this.clockMs + this.nowMs });
  }

  hear(sender: Member, ...messages: readonly Message[]): MembershipEffect[] {
    return this.handle({ kind: "datagram", from: sender.address, bytes: bytesOf(sender, messages) });
  }

  stateOf(member: Member): Member | undefined {
    return this.membership.members().find(({ nodeId }) => nodeId === member.nodeId);
  }
}

export function messagesTo(address: string, effects: readonly MembershipEffect[]): Message[] {
  return effects.flatMap((effect) => {
    if (effect.kind !== "datagram" || effect.to !== address) return [];
    const datagram = decodeDatagram(effect.bytes, cluster, defaultMembershipConfig);
    return datagram === "foreign-cluster" ? [] : datagram.messages;
  });
}
