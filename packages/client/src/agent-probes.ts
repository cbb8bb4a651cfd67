/**
 * A client watches an app's endpoint list at one agent, but may move to another agent, for example if its list lacks a
 * region. Before it moves, it samples the other agent's list with the two requests in this file.
 */
import { callAt, type Caller } from "./calls.js";
import type { Listing } from "./gaps.js";
import { TRIAL_WITHIN_MS } from "./preference.js";
import { listCall, pathOf, selectionOf, type WatchOptions } from "./resolving.js";
import { firstEventAt } from "./stream-connection.js";
import { placementAfter, type WatchEvent } from "./watch-events.js";

/** `caller` has the client's timeouts and abort signal, and `url` is the agent to ask. */
export interface AgentProbes {
  /** Returns the list with which a new watch would start, or undefined if the agent has none. */
  readonly openWatch: (caller: Caller, url: string) => Promise<Listing | undefined>;
  /** Returns the response of `/endpoints`, which also states the list's age. */
  readonly getEndpoints: (caller: Caller, url: string) => Promise<Listing>;
  /** Whether the client has stated its location (`near`). If not, each agent lists its own nearest regions first. */
  readonly hasNear: boolean;
}

export function probesFor(app: string, options: WatchOptions): AgentProbes {
  const selection = selectionOf(options);
  const watchRequest = { path: pathOf(app, "watch", { everywhere: "true", ...selection }) };
  return {
    openWatch: async (caller, url) => listIn(await firstEventAt(caller, url, watchRequest)),
    getEndpoints: async (caller, url) => callAt(caller, url, listCall(app, "endpoints", selection), TRIAL_WITHIN_MS),
    hasNear: options.near !== undefined,
  };
}

/** Returns the list in a watch's first event, or undefined if the event lacks it, as from an early release. */
function listIn(event: unknown): Listing | undefined {
  const state = placementAfter(undefined, (event ?? {}) as WatchEvent);
  return state?.endpoints === undefined || state.complete === undefined ? undefined : state;
}
