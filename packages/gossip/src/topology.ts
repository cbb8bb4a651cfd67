/**
 * Decides which members this member keeps streams to, and how its changes reach all members.
 *
 * - With up to 64 members, every member has a stream to every other, and sends its changes directly.
 * - A larger cluster of N members forms about √N groups. A member has streams to its whole group, and to a few contacts
 *   in each other group. It sends a change directly to its own group, and to two contacts in each other group, which
 *   relay it within their group.
 *
 * A group misses a change only if both relays fail. Members also announce the numbers of their latest changes, so the
 * group then notices the gap and requests the change.
 */
import { hash32, type NodeId } from "@patina/base";
import type { GossipConfig } from "./config.ts";
import { groupCount, groupOf, type Interval, intervalOf, isWithin } from "./groups.ts";

export interface Relay {
  readonly to: NodeId;
  /** The range of node id hashes that makes up the relay's group. */
  readonly interval: Interval;
  /** Whether this is the group's second relay, which gets only the version numbers of a large batch. */
  readonly isSecond: boolean;
}

export interface Routes {
  readonly direct: readonly NodeId[];
  readonly relays: readonly Relay[];
}

export class Topology {
  readonly #self: NodeId;
  readonly #config: GossipConfig;
  #isLarge = false;
  #groups = 1;
  #ownGroup: readonly NodeId[] = [];
  /** Contacts in each other group, preferred ones first. */
  #contacts = new Map<number, readonly NodeId[]>();

  constructor(self: NodeId, config: GossipConfig) {
    this.#self = self;
    this.#config = config;
  }

  get isLarge(): boolean {
    return this.#isLarge;
  }

  /**
   * Recomputes the groups and contacts from the live members. Members for which `mayRelay` is false are chosen last.
   */
  update(up: readonly NodeId[], mayRelay: (node: NodeId) => boolean): void {
    const { directMembersMax } = this.#config;
    const size = up.length + 1;
    // The threshold for leaving relay mode is lower than for entering it. Otherwise, one member that comes and goes
    // would make the cluster open a thousand streams each time.
    this.#isLarge = size > (this.#isLarge ? directMembersMax * 0.75 : directMembersMax);
    if (!this.#isLarge) {
      this.#groups = 1;
      this.#ownGroup = up;
      this.#contacts = new Map();
      return;
    }
    this.#groups = groupCount(size, this.#groups);
    const ownGroupNumber = groupOf(this.#self, this.#groups);
    const byGroup = new Map<number, NodeId[]>();
    for (const node of up) {
      const group = groupOf(node, this.#groups);
      const nodes = byGroup.get(group);
      if (nodes === undefined) byGroup.set(group, [node]);
      else nodes.push(node);
    }
    this.#ownGroup = byGroup.get(ownGroupNumber) ?? [];
    byGroup.delete(ownGroupNumber);
    this.#contacts = new Map([...byGroup].map(([group, nodes]) => [group, this.#ranked(nodes, mayRelay)]));
  }

  /** The members to keep a stream to: this member's whole group, plus two relays and a spare in each other group. */
  streamPeers(): NodeId[] {
    const { contactsMax } = this.#config;
    return [...this.#ownGroup, ...[...this.#contacts.values()].flatMap((nodes) => nodes.slice(0, contactsMax))];
  }

  /** The direct recipients and the relays through which a change currently reaches the whole cluster. */
  routes(isReachable: (node: NodeId) => boolean): Routes {
    const relays: Relay[] = [];
    for (const [group, nodes] of this.#contacts) {
      const chosenRelays = nodes
        .slice(0, this.#config.contactsMax)
        .filter(isReachable)
        .slice(0, this.#config.relaysPerGroup);
      const interval = intervalOf(group, this.#groups);
      chosenRelays.forEach((to, index) => relays.push({ to, interval, isSecond: index > 0 }));
    }
    return { direct: this.#ownGroup.filter(isReachable), relays };
  }

  /** Members to which a relay forwards a change. */
  relayTargets(interval: Interval, isReachable: (node: NodeId) => boolean): NodeId[] {
    return this.#ownGroup.filter((node) => isWithin(node, interval) && isReachable(node));
  }

  /**
   * Orders a group's members by preference as relays. Each sender gets a different order, which spreads the work over
   * the group. Members that should not relay come last.
   */
  #ranked(nodes: readonly NodeId[], mayRelay: (node: NodeId) => boolean): NodeId[] {
    const scored = nodes.map((node) => ({ node, mayRelay: mayRelay(node), score: hash32(`${this.#self}|${node}`) }));
    scored.sort((a, b) => Number(b.mayRelay) - Number(a.mayRelay) || a.score - b.score);
    return scored.map(({ node }) => node);
  }
}
