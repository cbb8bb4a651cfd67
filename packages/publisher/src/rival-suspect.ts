/**
 * One agent of each region sends the region's heartbeats to a router (a global index server). Suppose that iad-1 asks
 * the router, and learns that the last heartbeat came from iad-2, which iad-1 considers dead. iad-2 is now a "suspect".
 * Either it died after that heartbeat, or it is still running on the other side of a network partition.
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

/** Whether the suspect has proved to be running, by sending more than the heartbeat that raised the suspicion. */
export function hasKeptPublishing({ suspectedAtMs, lastHeartbeatMs, wasSeenAlternating }: Suspect): boolean {
  return wasSeenAlternating || lastHeartbeatMs > suspectedAtMs + MARGIN_MS;
}
