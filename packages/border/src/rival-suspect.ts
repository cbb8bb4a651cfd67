/**
 * An agent that has sent a region's heartbeat to a router, although it is not a live member here. It has either died
 * since, or is running on the other side of a network partition.
 */

/** A heartbeat's age is only as exact as two hosts' clocks. */
const MARGIN_MS = 5000;

export interface Suspect {
  readonly url: string;
  readonly suspectedAtMs: number;
  lastHeartbeatMs: number;
  /** The router has seen its heartbeats alternate with another agent's. */
  readonly wasSeenAlternating: boolean;
}

/** A single heartbeat proves nothing, because its sender may have died since. */
export function hasKeptPublishing({ suspectedAtMs, lastHeartbeatMs, wasSeenAlternating }: Suspect): boolean {
  return wasSeenAlternating || lastHeartbeatMs > suspectedAtMs + MARGIN_MS;
}
