/**
 * Remembers which unreachable (`silent`) hosts are definitely down. An agent that loses contact with most of its region
 * assumes that the others may still be running. A host that died an hour earlier must not get traffic again that way.
 */
import type { HostContact } from "./host-contact.js";
import type { ObservedHost } from "./host-states.js";
import { isOnlyOnRoll as isSeenOnlyByRouters } from "./minority.js";
import { type Roll, ROLL_CALL } from "./roll-call.js";

/** What this agent knows about its own isolation. */
export interface Isolation {
  /** Since when it has reached less than half of its region. Undefined while it reaches at least half. */
  readonly minoritySinceMs: number | undefined;
  /** Isolated agents poll the routers (the global index servers), which respond with this list of recent callers. */
  readonly roll: Roll | undefined;
}

/** An isolated agent declares its peers dead one by one, and notices within this time that it has lost most of them. */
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
    // Once the region's database records the host's departure, there is no need to remember it here.
    const isRecorded = departure !== undefined;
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
  if (minoritySinceMs === undefined) return contact.unreachableForMs(nowMs) >= SURE_AFTER_MS;
  // A host that is running behind the network partition would have noticed it at about the same time, and would have
  // contacted the routers by now. A roll is whole once its router has had time to hear from every such host.
  return roll?.isWhole === true && nowMs - minoritySinceMs >= TIME_TO_JOIN_ROLL_MS;
}
