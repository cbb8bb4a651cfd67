/**
 * Decides each host's "presence", such as `up` or `silent`, while allowing that this agent may be the isolated one.
 *
 * If one of 10 hosts becomes unreachable, it is `silent`, and its machines lose their traffic. If 7 do, this agent is
 * in a "minority". An unreachable host that may still be running is then only `doubted`, and keeps its traffic.
 * For evidence, the agent asks the global index servers (routers) for their "roll" of recently seen agents.
 */
import { DownHosts, type Isolation } from "./down-hosts.js";
import { HostContact } from "./host-contact.js";
import type { AgentSeen, ObservedHost, Presence } from "./host-states.js";
import { checkMajority } from "./minority.js";
import { type Roll, ROLL_CALL } from "./roll-call.js";

const WAIT_FOR_ROUTERS_MS = ROLL_CALL.validMs;
/** These presences end by themselves, for example when a grace period runs out. */
const TRANSIENT_PRESENCES: readonly Presence[] = ["awaited", "restarting", "catching-up"];

export class HostPresences {
  readonly byNode = new Map<string, Presence>();
  /** The silent hosts that are never doubted, such as a host that died an hour before this agent became isolated. */
  readonly definitelyDown: DownHosts;
  isolation: Isolation = { minoritySinceMs: undefined, roll: undefined };
  /** Whether a later update may differ even if no agent changes, because a timer runs out or a new roll arrives. */
  mayChangeWithTime = false;
  readonly #contacts = new Map<string, HostContact>();

  constructor(downInLastRun: readonly string[]) {
    this.definitelyDown = new DownHosts(downInLastRun);
  }

  /** Pairs each agent with its host's new presence. */
  update(agents: readonly AgentSeen[], nowMs: number, askRouters: () => Roll | undefined): ObservedHost[] {
    // 1. Judge each host by this agent's own contact with it.
    const hosts = agents.map((agent) => this.#observe(agent, nowMs));

    // 2. Find out whether this agent is in a minority. `roll` is undefined unless a router was asked and has responded.
    const { isMinority, roll, isAskingRouters } = checkMajority(hosts, askRouters);
    // An agent that its clone has displaced gets no replies from anyone. In a region of two it still makes up half,
    // and would otherwise take the traffic from its healthy peer.
    const isDisplaced = agents.some(({ isContested }) => isContested === true);
    const minoritySinceMs = isMinority || isDisplaced ? (this.isolation.minoritySinceMs ?? nowMs) : undefined;
    this.isolation = { minoritySinceMs, roll };
    this.mayChangeWithTime = isAskingRouters;

    // 3. In a minority, change `silent` to `doubted` for the hosts that may still be running.
    for (const host of hosts) {
      const { node } = host.agent;
      // A silent host is either known to be down, or `isUncertain`. Only an uncertain host can become `doubted`.
      this.definitelyDown.update(host, this.contactWith(node), this.isolation, nowMs);
      const isUncertain = host.presence === "silent" && this.definitelyDown.mayBeRunning(host, roll);
      if (isUncertain || TRANSIENT_PRESENCES.includes(host.presence)) this.mayChangeWithTime = true;
      if (isUncertain && this.#getsBenefitOfDoubt(node, nowMs)) host.presence = "doubted";
      this.byNode.set(node, host.presence);
    }
    return hosts;
  }

  #observe(agent: AgentSeen, nowMs: number): ObservedHost {
    // After this agent restarts, each host gets a grace period to make contact. A host that was already down before the
    // restart must get no grace period, so it is marked as `wasDead`.
    const facts = this.definitelyDown.has(agent.node) ? { ...agent, wasDead: true } : agent;
    return { agent, presence: this.contactWith(agent.node).observe(facts, nowMs) };
  }

  /** Whether a silent host that may still be running should get traffic. */
  #getsBenefitOfDoubt(node: string, nowMs: number): boolean {
    const { minoritySinceMs, roll } = this.isolation;
    if (minoritySinceMs === undefined) return false; // An agent in the majority trusts its own view.
    const previousPresence = this.byNode.get(node); // `update` has not overwritten this entry yet.
    // The host has only just fallen silent, or was already doubted. This agent's isolation may be the only cause.
    if (previousPresence !== "silent") return true;
    // The host was already silent, and has lost its traffic. When most hosts really die at once, some fall silent
    // before this agent notices the minority, and their traffic must not return. So the host gets traffic again only if
    // it is on the roll, or if no router responds in time, which suggests that this agent is the isolated one.
    if (roll !== undefined) return roll.nodes.includes(node);
    return nowMs - minoritySinceMs >= WAIT_FOR_ROUTERS_MS;
  }

  /** Returns the record of how long the node has been unreachable. The record is created on first use. */
  contactWith(node: string): HostContact {
    let contact = this.#contacts.get(node);
    if (contact === undefined) {
      contact = new HostContact();
      this.#contacts.set(node, contact);
    }
    return contact;
  }
}
