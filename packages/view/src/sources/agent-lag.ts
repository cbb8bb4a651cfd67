/**
 * Estimates how far an agent that has sent us an app's state is behind its own region. A write takes two hops to us:
 *
 *   a write in the region ──agentLagMs──► the responding agent ──linkMs──► our cache
 */
import type { RegionPart } from "../wire/messages.js";

export interface Delays {
  /** How long the agent's whole replica may have been missing changes, or 0 if it is current. */
  readonly staleMs: number;
  /** How far we are behind the agent. It is 0 for a response given just now, or if this delay is counted elsewhere. */
  readonly linkMs: number;
  /** How long the app's state has been in our cache. */
  readonly heldMs: number;
}

/** The greater of the lag of the agent's whole replica, and the lag that it has reported for this app. */
export function agentLagMs(appState: RegionPart, { heldMs, staleMs }: Delays): number {
  // An agent states `age_ms` only while it has not caught up. Otherwise the state does not age in the cache.
  const { age_ms: appLagOnArrivalMs = 0 } = appState;
  const appLagMs = appLagOnArrivalMs === 0 ? 0 : Math.ceil(appLagOnArrivalMs + heldMs);
  return Math.max(staleMs, appLagMs);
}
