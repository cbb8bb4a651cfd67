/**
 * Holds what a watch has received so far: the app's placement (its regions and endpoint list), and the token from which
 * to resume. `watching.ts` passes it each batch of events. It throws, which makes the watch try the next agent, if the
 * agent's release is too old, or if the agent has no endpoint list and another agent may have one.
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
  readonly #follower: Follower;
  readonly #app: string;
  /** Searches for a better agent in the background, and needs each new placement to compare with. */
  readonly #scout: Scout;
  /** The agents that could not supply an endpoint list since the last list arrived. */
  readonly #agentsWithoutList = new Set<string>();

  constructor(follower: Follower, app: string, scout: Scout) {
    this.#follower = follower;
    this.#app = app;
    this.#scout = scout;
  }

  /** Returns the placement after each event that says where the app is. */
  apply(events: readonly unknown[], url: string): Placement[] {
    const placements: Placement[] = [];
    const previous = this.latest;
    let latestToken = this.resumeToken;
    this.resumeToken = undefined; // After an error below, the watch starts over with a snapshot.
    for (const event of events as readonly WatchEvent[]) {
      if (Object.keys(event).length === 0 || isAgeLine(event)) continue; // These lines do not change the placement.
      // An old worker reports only its own region, in a format in which `region` is a name instead of an object.
      if ("region" in event && typeof event.region === "string") throw agentTooOld(url);
      this.latest = placementAfter(this.latest, event);
      latestToken = "token" in event ? event.token : undefined;
      if (this.latest !== undefined && !isUnknown(event)) placements.push(this.latest);
    }
    const lastKnown = placements.at(-1);
    // Only old agents omit `complete`.
    if (lastKnown !== undefined && lastKnown.complete === undefined) {
      this.latest = undefined;
      throw agentTooOld(url);
    }
    const { latest } = this;
    const hasNewPlacement = latest !== previous && latest !== undefined;
    if (hasNewPlacement) {
      this.senderUrl = url;
      this.arrivedMs = performance.now();
      // The loop has added `latest` to `placements`, unless its event said that the app's location is unknown.
      const isLatestKnown = latest === lastKnown;
      if (isLatestKnown && latest.endpoints !== undefined) this.#agentsWithoutList.clear();
      else this.#throwIfAgentsUntried(url);
      this.#scout.note(latest);
    }
    this.resumeToken = latestToken;
    return placements;
  }

  /**
   * Notes that this agent has no endpoint list, and throws so that the next agent is tried. At the last agent, or at
   * one that was tried before, the watch stays connected and waits for a list.
   */
  #throwIfAgentsUntried(url: string): void {
    const { agents, onRetry = warnOfRetries } = this.#follower;
    if (this.#agentsWithoutList.has(url)) return;
    this.#agentsWithoutList.add(url);
    if (this.#agentsWithoutList.size < agents.urls.length) throw appUnknown(this.#app);
    onRetry(appUnknown(this.#app));
  }
}

/** No region could say where the app is, so the caller keeps its last list. */
function isUnknown(event: WatchEvent): boolean {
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
