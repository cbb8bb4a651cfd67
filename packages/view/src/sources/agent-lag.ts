/**
 * Estimates how far a remote agent is behind its own region. An app's changes reach our cache in two steps, from the
 * region to the agent and from the agent to us. This file covers the first step.
 */
import type { RegionPart } from "../wire/messages.js";

export interface Delays {
  /** How long the agent's whole replica may have been missing changes, or 0 if it is current. */
  readonly staleMs: number;
  /** How far our cache is behind the agent. This is the second step, so `agentLagMs` ignores it. */
  readonly linkMs: number;
  /** How long the app's state has been in our cache. */
  readonly heldMs: number;
}

/** Returns the agent's lag for this app, or the lag of the agent's whole replica if that is greater. */
export function agentLagMs(appState: RegionPart, { heldMs, staleMs }: Delays): number {
  const { age_ms: appLagOnArrivalMs = 0 } = appState;
  // An agent that was current sends us each change, so its lag stays 0. An agent that was 2 s behind when the state
  // arrived 3 s ago may have received nothing since, so it now counts as 5 s behind.
  const appLagMs = appLagOnArrivalMs === 0 ? 0 : Math.ceil(appLagOnArrivalMs + heldMs);
  return Math.max(staleMs, appLagMs);
}
