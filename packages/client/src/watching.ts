/**
 * Implements the client's `watch`, which yields an app's placement (its regions and endpoint list) after each change.
 * The imported `follow` keeps a connection to some agent open. For each connection it calls `Watch.next` for the
 * request, `onOpen` with the response's headers, and then `read` with each batch of events.
 */
import { AgeLineBuffer } from "./age-line-buffer.js";
import type { Ask } from "./agents.js";
import { callAt } from "./calls.js";
import type { Listing } from "./gaps.js";
import { estimatedAgeMs, type ListAge } from "./list-age.js";
import { OlderListFilter } from "./older-lists.js";
import type { Placement } from "./placement.js";
import { TRIAL_WITHIN_MS } from "./preference.js";
import { listCall, pathOf, selectionOf, type WatchOptions } from "./resolving.js";
import { Scout } from "./scout.js";
import { firstEventAt } from "./stream-connection.js";
import { follow, type Follower, type Stream } from "./streams.js";
import { placementAfter, type WatchEvent } from "./watch-events.js";
import { WatchedPlacement } from "./watched-placement.js";

/**
 * The key under which `followApp` passes its age tracker to `watch`. It travels in the options, so that it also gets
 * through a user's own wrapper of the client.
 */
export const AGE = Symbol("age");

export async function* watch(
  follower: Follower,
  app: string,
  options: WatchOptions & { readonly [AGE]?: ListAge },
): AsyncGenerator<Placement, void, void> {
  for await (const states of follow(follower, new Watch(follower, app, options, options[AGE]))) yield* states;
}

class Watch implements Stream<Placement> {
  /** Probes the other agents in the background. `follow` moves the watch if the scout finds a better one. */
  readonly scout: Scout;
  readonly #app: string;
  /** The query parameters of the watch's requests. */
  readonly #query: Parameters<typeof pathOf>[2];
  readonly #age: ListAge | undefined;
  readonly #received: WatchedPlacement;
  readonly #olderLists = new OlderListFilter();
  /** When the request for the current connection was sent. */
  #askedMs = 0;
  /** Holds events back until the agent has stated their age. Undefined if this connection carries no ages. */
  #ageLineBuffer: AgeLineBuffer | undefined;

  constructor(follower: Follower, app: string, options: WatchOptions, age: ListAge | undefined) {
    this.#app = app;
    this.#age = age;
    const selection = selectionOf(options);
    const scoutRequest = { path: pathOf(app, "watch", { everywhere: "true", ...selection }) };
    this.#query = { everywhere: "true", ...selection, ages: age === undefined ? undefined : "true" };
    this.scout = new Scout({
      openWatch: async (caller, url) => listIn(await firstEventAt(caller, url, scoutRequest)),
      getEndpoints: async (caller, url) => callAt(caller, url, listCall(app, "endpoints", selection), TRIAL_WITHIN_MS),
      hasNear: options.near !== undefined,
    });
    this.#received = new WatchedPlacement(follower, app, this.scout);
  }

  next(): Ask {
    this.#askedMs = performance.now();
    return { path: pathOf(this.#app, "watch", { ...this.#query, from: this.#received.resumeToken }) };
  }

  onOpen(headers: Headers): void {
    this.#ageLineBuffer = headers.has("patina-ages") ? new AgeLineBuffer(this.#askedMs) : undefined;
  }

  read(events: readonly unknown[], url: string): Placement[] {
    if (this.#ageLineBuffer === undefined) return this.#applyAndFilter(events, url, undefined);
    const released = this.#ageLineBuffer.add(events);
    return released === undefined ? [] : this.#applyAndFilter(released.events, url, released.ageMs);
  }

  /** Applies the events, and returns the placements to yield. `ageMs` is undefined if the agent has reported no age. */
  #applyAndFilter(events: readonly unknown[], url: string, ageMs: number | undefined): Placement[] {
    const placements = this.#received.apply(events, url);
    // Continue even without new placements, because a keep-alive confirms that the latest list is still current.
    const { latest, senderUrl, arrivedMs } = this.#received;
    const nowMs = performance.now();
    if (latest?.endpoints === undefined) return placements; // There is no endpoint list to compare or to date.
    const isListFromPreviousAgent = senderUrl !== url;
    if (isListFromPreviousAgent) return []; // After a failover, the new agent cannot confirm a list that it never sent.

    // Withhold the list if a failover has led to older data. For example, agent A reports that a machine was deleted,
    // and fails. The list of agent B, which has been partitioned for a minute, would bring that machine back.
    const previouslyYielded = this.#olderLists.lastAccepted;
    const isRecentEnough = this.#olderLists.tryAccept(latest, url, arrivedMs, nowMs);
    if (!isRecentEnough) return [];

    this.#age?.set(ageMs ?? estimatedAgeMs(latest, nowMs - arrivedMs));
    // The filter can accept an older list after a wait, because its agent may be the only one left.
    const wasWithheldUntilNow = placements.length === 0 && latest !== previouslyYielded;
    return wasWithheldUntilNow ? [latest] : placements;
  }
}

/** Returns the list in a watch's first event, or undefined if the event lacks it, as from an early release. */
function listIn(event: unknown): Listing | undefined {
  const state = placementAfter(undefined, (event ?? {}) as WatchEvent);
  return state?.endpoints === undefined || state.complete === undefined ? undefined : state;
}
