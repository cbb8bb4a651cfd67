/**
 * Chooses the events that tell an app's watchers about a change. Normally, there is one event for each changed region:
 * if `shop` moves from iad to fra, these are `{ region: <fra's state> }` and `{ gone: "iad" }`. If such events cannot
 * express the change, the watchers get a snapshot of all regions, as well or instead.
 */
import type { PlacedRegion } from "@patina/placement";
import { isSameJson } from "./json-equality.ts";

type PlannedEvent = { readonly region: PlacedRegion } | { readonly gone: string } | "snapshot";

/** What the watchers know about the app, before or after a change. */
export interface WatchedState {
  /** The app's regions, with the nearest first. */
  readonly regionNames: readonly string[];
  /** The lookup cannot tell whether the app exists. */
  readonly isUnknown: boolean;
  /** Whether the endpoint list lacks nothing. Undefined before the first update. */
  readonly isComplete: boolean | undefined;
  /** The serialised endpoint list, which every event carries. */
  readonly listJson: string;
}

export function planEvents(
  before: WatchedState,
  after: WatchedState,
  changed: readonly PlacedRegion[],
  repeatedCharsMax: number,
): PlannedEvent[] {
  // Only a snapshot can say that the result has changed to or from `unknown`. `gone` would claim that the app has left
  // its region, and no event says that it has become absent.
  if (after.isUnknown !== before.isUnknown && changed.length === 0) return ["snapshot"];

  const remaining = new Set(after.regionNames);
  const gone = before.regionNames.filter((region) => !remaining.has(region));
  const events = [...changed.map((region) => ({ region })), ...gone.map((region) => ({ gone: region }))];
  // Each event repeats the list, so send one snapshot if the events of many regions would be too large.
  const repeatedChars = (events.length - 1) * after.listJson.length;
  if (repeatedChars > repeatedCharsMax) return ["snapshot"];
  const hasOnlyListChanged = events.length === 0 && before.listJson !== after.listJson;
  if (hasOnlyListChanged) return ["snapshot"];

  // Clients append a new region to those that they have, so only a snapshot can put it before a farther one.
  const withAppended = new Set([...before.regionNames, ...changed.map(({ region }) => region)]);
  const orderAtClients = [...withAppended].filter((region) => !gone.includes(region));
  if (!isSameJson(orderAtClients, after.regionNames)) return [...events, "snapshot"];

  // Older clients read `complete` only from a snapshot.
  const hasCompletenessChanged = before.isComplete !== undefined && before.isComplete !== after.isComplete;
  return hasCompletenessChanged ? [...events, "snapshot"] : events;
}
