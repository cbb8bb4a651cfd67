/**
 * Remembers which unreachable (`silent`) hosts are definitely down.
 *
 * Say iad-3 dies at 9:00, and at 10:00 this agent loses contact with most of its region. The agent may itself be the
 * isolated one, so it keeps sending traffic to the hosts that it cannot reach. It must still leave out iad-3.
 */
import type { HostContact } from "./host-contact.js";
import type { ObservedHost } from "./host-states.js";
import { isOnlyOnRoll as isSeenOnlyByRouters } from "./minority.js";
import { type Roll, ROLL_CALL } from "./roll-call.js";

/** What this agent knows about its own isolation. */
export interface Isolation {
  /** Since when it has reached less than half of its region. Undefined while it reaches at least half. */
  readonly minoritySinceMs: number | undefined;
  /**
   * A roll call: the list of agents that have recently called a router (a global index server), as every isolated agent
   * does. A host on this list is running, even if this agent cannot reach it.
   */
  readonly roll: Roll | undefined;
}

/** A host is down after this much silence. If this agent were the isolated one, it would have noticed by then. */
const SURE_AFTER_MS = 60_000;
const TIME_TO_JOIN_ROLL_MS = ROLL_CALL.heardMs;

export class DownHosts {
  readonly #nodes: Set<string>;

  constructor(nodes: readonly string[]) {
    this.#nodes = new Set(nodes);
  }

  has(node: string): boolean {
    return this.#nodes.has(node);
  }

  list(): string[] {
    return [...this.#nodes];
  }

  update(host: ObservedHost, contact: HostContact, isolation: Isolation, nowMs: number): void {
    const { node, departure } = host.agent;
    // A departure is the region's replicated record that the host has died or left.
    const isRecorded = departure !== undefined;
    // Forget a host that is no longer silent, that such a record already covers, or that is still calling a router.
    if (host.presence !== "silent" || isRecorded || isSeenOnlyByRouters(host, isolation.roll)) this.#nodes.delete(node);
    else if (isSilenceConclusive(contact, isolation, nowMs)) this.#nodes.add(node);
  }

  /** Whether a silent host may still be running. */
  mayBeRunning(host: ObservedHost, roll: Roll | undefined): boolean {
    // A departure that the region has recorded is believed, unless the host is contacting a router.
    if (host.agent.departure !== undefined) return isSeenOnlyByRouters(host, roll);
    return !this.has(host.agent.node);
  }
}

function isSilenceConclusive(contact: HostContact, { minoritySinceMs, roll }: Isolation, nowMs: number): boolean {
  // This agent still reaches its region after a minute, so the fault lies with the host.
  if (minoritySinceMs === undefined) return contact.unreachableForMs(nowMs) >= SURE_AFTER_MS;
  // This agent is isolated, and the host is not on the router's list. That is conclusive once the router has listened
  // for long enough (`isWhole`), and a running host has had time to notice the network partition and call.
  return roll?.isWhole === true && nowMs - minoritySinceMs >= TIME_TO_JOIN_ROLL_MS;
}
