/**
 * Remembers which unreachable (`silent`) hosts are definitely down, until the region has recorded their departure.
 *
 * Say iad-3 dies at 9:00, and at 10:00 this agent loses contact with most of its region. The agent may itself be the
 * isolated one, so it keeps sending traffic to the hosts that it cannot reach. It must still leave out iad-3.
 *
 * An isolated agent has one more source of evidence. All isolated agents poll the routers (the global index servers),
 * which reply with the list of recent callers, the _roll_. A host on the roll is running, even if it is unreachable.
 */
import type { HostContact } from "./host-contact.js";
import type { ObservedHost } from "./host-states.js";
import { isSeenOnlyByRouters } from "./minority.js";
import { type Roll, ROLL_CALL } from "./roll-call.js";

/** What this agent knows about its own isolation. */
export interface Isolation {
  /** When this agent lost contact with most of its region. Undefined while it reaches at least half. */
  readonly minoritySinceMs: number | undefined;
  /** Undefined without a recent reply from a router. */
  readonly roll: Roll | undefined;
}

/** How long a host must be silent to be definitely down. An isolated agent notices its isolation sooner than this. */
const SURE_AFTER_MS = 60_000;
/** How long a running host may take to notice a network partition, and to appear on the roll. */
const TIME_TO_JOIN_ROLL_MS = ROLL_CALL.heardMs;

export class DownHosts {
  readonly #nodes: Set<string>;

  constructor(downBeforeRestart: readonly string[]) {
    this.#nodes = new Set(downBeforeRestart);
  }

  has(node: string): boolean {
    return this.#nodes.has(node);
  }

  list(): string[] {
    return [...this.#nodes];
  }

  /** Adds the host to the set of down hosts, or removes it. Without new evidence, the earlier verdict stands. */
  update(host: ObservedHost, contact: HostContact, isolation: Isolation, nowMs: number): void {
    const { node, departure } = host.agent;
    // A departure is the region's replicated record that the host has died or left.
    const isRecorded = departure !== undefined;
    // A host is not down if it is no longer silent, or is on the roll. A host with a departure needs no entry here,
    // because `mayBeRunning` reads the departure itself.
    if (host.presence !== "silent" || isRecorded || isSeenOnlyByRouters(host, isolation.roll)) this.#nodes.delete(node);
    else if (isSilenceConclusive(contact, isolation, nowMs)) this.#nodes.add(node);
  }

  /** Whether a silent host may still be running. */
  mayBeRunning(host: ObservedHost, roll: Roll | undefined): boolean {
    // A host with a departure is down, unless the roll shows otherwise.
    if (host.agent.departure !== undefined) return isSeenOnlyByRouters(host, roll);
    return !this.has(host.agent.node);
  }
}

function isSilenceConclusive(contact: HostContact, { minoritySinceMs, roll }: Isolation, nowMs: number): boolean {
  // This agent reaches at least half of its region, so a long silence is the host's fault.
  if (minoritySinceMs === undefined) return contact.unreachableForMs(nowMs) >= SURE_AFTER_MS;
  // This agent is isolated, and `update` has not found the host on the roll. The host is down if the router has
  // listened long enough to hear every caller (`isWhole`), and the host has had time to call.
  return roll?.isWhole === true && nowMs - minoritySinceMs >= TIME_TO_JOIN_ROLL_MS;
}
