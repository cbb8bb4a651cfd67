/**
 * Holds what a watch of an app has received so far. An agent first sends a snapshot of the app's _placement_ (its
 * regions and endpoint list), and then an event for each change, with a token from which the watch can resume.
 *
 * Throwing from `apply` makes the watch reconnect to the next agent. That happens if the agent's release is too old, or
 * if it has no endpoint list, for example because it cannot reach the app's regions, while another agent may have one.
 */
import { isAgeLine } from "./list-age.js";
import { PatinaError } from "./patina-error.js";
import type { Placement } from "./placement.js";
import { appUnknown } from "./resolving.js";
import type { Scout } from "./scout.js";
import type { Follower } from "./streams.js";
import { warnOfRetries } from "./warnings.js";
import { placementAfter, type WatchEvent } from "./watch-events.js";

export class WatchedPlacement {
  /** The placement after the latest event. Undefined until a snapshot arrives. */
  latest: Placement | undefined;
  /** The agent that sent `latest`, and when it arrived. */
  senderUrl: string | undefined;
  arrivedMs = 0;
  /** The position from which the next connection resumes. If it is undefined, the agent starts with a snapshot. */
  resumeToken: string | undefined;
  readonly #clientSettings: Follower;
  readonly #app: string;
  /** Searches for a better agent in the background, and needs each new placement to compare with. */
  readonly #scout: Scout;
  /** The agents that could not supply an endpoint list since the last list arrived. */
  readonly #agentsWithoutList = new Set<string>();

  constructor(follower: Follower, app: string, scout: Scout) {
    this.#clientSettings = follower;
    this.#app = app;
    this.#scout = scout;
  }

  /** Applies a batch of events from the agent at `url`, and returns the successive placements for the application. */
  apply(events: readonly unknown[], url: string): Placement[] {
    const { latest: previous, resumeToken: previousToken } = this;
    this.resumeToken = undefined; // After an error below, the watch starts over with a snapshot.
    const { placements, token } = this.#updateLatest(events as readonly WatchEvent[], previousToken, url);

    this.#throwIfFromOldRelease(placements.at(-1), url);
    if (this.latest !== undefined && this.latest !== previous) this.#onNewPlacement(this.latest, placements, url);
    this.resumeToken = token;
    return placements;
  }

  /** Old releases do not send the field `complete`. */
  #throwIfFromOldRelease(placement: Placement | undefined, url: string): void {
    if (placement === undefined || placement.complete !== undefined) return;
    this.latest = undefined;
    throw agentTooOld(url);
  }

  #onNewPlacement(placement: Placement, forApplication: readonly Placement[], url: string): void {
    this.senderUrl = url;
    this.arrivedMs = performance.now();
    // A placement is withheld from the application if the agent could not find out where the app runs.
    const isWithheld = placement !== forApplication.at(-1);
    if (isWithheld || placement.endpoints === undefined) this.#throwUnlessAllAgentsTried(url);
    else this.#agentsWithoutList.clear();
    this.#scout.note(placement);
  }

  /** Applies each event to `latest`. Returns the placements for the application, and the last event's resume token. */
  #updateLatest(
    events: readonly WatchEvent[],
    previousToken: string | undefined,
    url: string,
  ): { placements: Placement[]; token: string | undefined } {
    const placements: Placement[] = [];
    let token = previousToken;
    for (const event of events) {
      if (Object.keys(event).length === 0 || isAgeLine(event)) continue; // A keep-alive, or a report of the list's age.
      // An old agent reports only its own region, in a format in which `region` is a name instead of an object.
      if ("region" in event && typeof event.region === "string") throw agentTooOld(url);
      this.latest = placementAfter(this.latest, event);
      token = "token" in event ? event.token : undefined;
      if (this.latest !== undefined && !isLocationUnknown(event)) placements.push(this.latest);
    }
    return { placements, token };
  }

  /**
   * Notes that this agent has no endpoint list, and throws so that the next agent is tried. At the last agent, or at
   * one that was tried before, the watch stays connected and waits for a list.
   */
  #throwUnlessAllAgentsTried(url: string): void {
    const { agents, onRetry = warnOfRetries } = this.#clientSettings;
    if (this.#agentsWithoutList.has(url)) return;
    this.#agentsWithoutList.add(url);
    if (this.#agentsWithoutList.size < agents.urls.length) throw appUnknown(this.#app);
    onRetry(appUnknown(this.#app));
  }
}

/** No region could say where the app is, so the caller keeps its last list. */
function isLocationUnknown(event: WatchEvent): boolean {
  return "snapshot" in event && event.snapshot.missing !== undefined;
}

/**
 * A watch of 0.3.0 or older ignores `tags` and `regions`, so its lists must not be used. The status makes the
 * client try the next agent.
 */
function agentTooOld(url: string): PatinaError {
  const message = `${url} runs Patina 0.3.0 or older, whose watches this client cannot use`;
  return new PatinaError("not-ready", message, { status: 503, hint: "Upgrade that agent." });
}
