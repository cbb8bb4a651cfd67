/**
 * Holds what a watch of an app has received so far. An agent first sends a snapshot of the app's _placement_ (its
 * regions and endpoint list), and then an event for each change, with a token from which the watch can resume.
 */
import { isAgeLine } from "./list-age.js";
import type { MissingListFailover } from "./missing-list-failover.js";
import { PatinaError } from "./patina-error.js";
import type { Placement } from "./placement.js";
import { placementAfter, type WatchEvent } from "./watch-events.js";

export class WatchedPlacement {
  /** The placement after the latest event. Undefined until a snapshot arrives. */
  latest: Placement | undefined;
  /** Which agent sent `latest`, and when `latest` arrived. */
  arrival: { readonly url: string; readonly atMs: number } | undefined;
  /** The position from which the next connection resumes. If it is undefined, the agent starts with a snapshot. */
  resumeToken: string | undefined;
  readonly #failover: MissingListFailover;
  readonly #onChange: (latest: Placement) => void;

  constructor(failover: MissingListFailover, onChange: (latest: Placement) => void) {
    this.#failover = failover;
    this.#onChange = onChange;
  }

  /**
   * Applies a batch of events from the agent at `url`, and returns the placement after each change. Throws if the
   * agent's release is too old, or if the agent has no endpoint list and another agent has yet to be tried. The watch
   * then reconnects to the next agent.
   */
  apply(events: readonly unknown[], url: string): Placement[] {
    try {
      return this.#applyBatch(events as readonly WatchEvent[], url);
    } catch (thrown) {
      this.resumeToken = undefined; // Start over with a snapshot.
      throw thrown;
    }
  }

  #applyBatch(events: readonly WatchEvent[], url: string): Placement[] {
    const placements: Placement[] = [];
    let lastEvent: WatchEvent | undefined;
    for (const event of events) {
      if (Object.keys(event).length === 0 || isAgeLine(event)) continue; // A keep-alive, or a report of the list's age.
      if (hasOldEventFormat(event)) throw agentTooOld(url);
      this.latest = placementAfter(this.latest, event);
      this.resumeToken = "token" in event ? event.token : undefined;
      if (this.latest !== undefined && !isLocationUnknown(event)) placements.push(this.latest);
      lastEvent = event;
    }
    if (hasOldPlacementFormat(placements.at(-1))) {
      this.latest = undefined;
      throw agentTooOld(url);
    }
    if (lastEvent !== undefined && this.latest !== undefined) this.#acceptOrFailOver(this.latest, lastEvent, url);
    return placements;
  }

  /** Passes the placement to `onChange`. Throws instead if it has no endpoint list and an untried agent remains. */
  #acceptOrFailOver(placement: Placement, lastEvent: WatchEvent, url: string): void {
    this.arrival = { url, atMs: performance.now() };
    const lacksList = isLocationUnknown(lastEvent) || placement.endpoints === undefined;
    if (lacksList) this.#failover.throwUnlessAllAgentsTried(url);
    else this.#failover.reset();
    this.#onChange(placement);
  }
}

/**
 * Whether the agent could not find out where the app runs. `apply` returns no placement for such an event, so that the
 * application keeps its last list.
 */
function isLocationUnknown(event: WatchEvent): boolean {
  return "snapshot" in event && event.snapshot.missing !== undefined;
}

/** Whether the event is from an old agent that reports only its own region, by name instead of as an object. */
function hasOldEventFormat(event: WatchEvent): boolean {
  return "region" in event && typeof event.region === "string";
}

/** Whether the placement is from an old agent that does not send the field `complete`. */
function hasOldPlacementFormat(placement: Placement | undefined): boolean {
  return placement !== undefined && placement.complete === undefined;
}

/**
 * Returns the error for an agent of 0.3.0 or older. Such an agent ignores a watch's `tags` and `regions`, so its lists
 * must not be used. Status 503 makes the client try the next agent.
 */
function agentTooOld(url: string): PatinaError {
  const message = `${url} runs Patina 0.3.0 or older, whose watches this client cannot use`;
  return new PatinaError("not-ready", message, { status: 503, hint: "Upgrade that agent." });
}
