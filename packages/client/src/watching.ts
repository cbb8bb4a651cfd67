/** Implements the client's `watch`, which yields an app's placement (its regions and endpoints) after each change. */
import { AgeLineBuffer } from "./age-line-buffer.js";
import { probesFor } from "./agent-probes.js";
import type { Ask } from "./agents.js";
import type { ListAge } from "./list-age.js";
import { MissingListFailover } from "./missing-list-failover.js";
import type { Placement } from "./placement.js";
import { pathOf, selectionOf, type WatchOptions } from "./resolving.js";
import { Scout } from "./scout.js";
import { follow, type Follower, type Stream } from "./streams.js";
import { WatchOutput } from "./watch-output.js";
import { WatchedPlacement } from "./watched-placement.js";

/**
 * The key of an internal option. Its value is a tracker, which the watch updates with the endpoint list's _age_: how
 * far out of date the list may be. The tracker is an option rather than a parameter, so that a user's own wrapper of
 * `watch` passes it on.
 */
export const AGE = Symbol("age");

export async function* watch(
  clientSettings: Follower,
  app: string,
  options: WatchOptions & { readonly [AGE]?: ListAge },
): AsyncGenerator<Placement, void, void> {
  const stream = watchStream(clientSettings, app, options, options[AGE]);
  // `follow` keeps a connection to some agent open, and reconnects when it fails.
  for await (const placements of follow(clientSettings, stream)) yield* placements;
}

/** Returns the callbacks with which `follow` opens each connection, and turns the agent's events into placements. */
function watchStream(
  clientSettings: Follower,
  app: string,
  options: WatchOptions,
  ageTracker: ListAge | undefined,
): Stream<Placement> {
  // `everywhere` asks the agent for all regions, and not only for its own.
  const query = { everywhere: "true", ...selectionOf(options), ages: ageTracker === undefined ? undefined : "true" };
  // Searches in the background for an agent with a better endpoint list. `follow` then moves the watch to that agent.
  const scout = new Scout(probesFor(app, options));
  // Builds the current placement from the agent's events, and fails over if the agent has no list for the app.
  const received = new WatchedPlacement(new MissingListFailover(clientSettings, app), (latest) => scout.note(latest));
  // Chooses which placements to yield. After a failover, the new agent may be behind the previous agent, so its
  // placements are held back while they are older than the application's.
  const output = new WatchOutput(received, ageTracker);
  let requestSentMs = 0;
  let eventsAwaitingAge: AgeLineBuffer | undefined;

  return {
    scout,

    /** Builds the request for each new connection. */
    next(): Ask {
      requestSentMs = performance.now();
      return { path: pathOf(app, "watch", { ...query, from: received.resumeToken }) };
    },

    /**
     * Starts buffering events if the agent promises, with `patina-ages`, to follow them with a line giving their age.
     */
    onOpen(headers: Headers): void {
      eventsAwaitingAge = headers.has("patina-ages") ? new AgeLineBuffer(requestSentMs) : undefined;
    },

    /** Turns events from the agent at `url` into the placements to yield. */
    read(events: readonly unknown[], url: string): Placement[] {
      const batch = eventsAwaitingAge === undefined ? { events, ageMs: undefined } : eventsAwaitingAge.add(events);
      if (batch === undefined) return []; // The line with the age has not arrived yet.
      const placements = received.apply(batch.events, url);
      return output.choose(placements, url, batch.ageMs);
    },
  };
}
