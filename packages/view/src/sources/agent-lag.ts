/**
 * We cache an app's state as one agent of its region has sent it. That agent may itself lack some of the region's
 * writes, and this file estimates how far behind it is.
 */
import type { RegionPart } from "../wire/messages.js";

export interface Delays {
  /** How long the agent's whole replica may have been missing changes, or 0 if it is current. */
  readonly staleMs: number;
  /** How far we are behind the agent. It is no part of the agent's own lag, so callers add it to get the total age. */
  readonly linkMs: number;
  /** How long the app's state has been in our cache. */
  readonly heldMs: number;
}

/** The greater of the lag of the agent's whole replica, and the lag that it has reported for this app. */
export function agentLagMs(appState: RegionPart, { heldMs, staleMs }: Delays): number {
  const { age_ms: appLagOnArrivalMs = 0 } = appState;
  // An agent that was current sends us each change, so its lag stays 0. An agent that was 2 s behind when the state
  // arrived 3 s ago may have received nothing since, so it now counts as 5 s behind.
  const appLagMs = appLagOnArrivalMs === 0 ? 0 : Math.ceil(appLagOnArrivalMs + heldMs);
  return Math.max(staleMs, appLagMs);
}
