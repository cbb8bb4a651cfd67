/**
 * Works out what a worker can say about an app in all regions except its own. The worker's link to the routers caches
 * the app's last state (`entry.part`), and there are four cases:
 *
 * 1. No usable state has arrived. The regions are missing, and callers wait for a limited time.
 * 2. A router is sending the app's changes. The regions are served as the router reports them.
 * 3. The changes have stopped arriving. The last known machines are served, marked as stale.
 * 4. They stopped more than `keepMs` ago. The regions are missing.
 */
import type { Missing, PlacedRegion } from "@patina/placement";
import type { Composed, Need } from "../app-snapshot.js";
import type { ViewConfig } from "../config.js";
import type { Link } from "../link/link.js";
import type { MirrorEntry } from "../link/mirror.js";
import { aged, fleetAgeOf } from "../sources/ages.js";
import { NOT_AWAITED, rowsAwaitedUntilMs } from "../sources/region-answers.js";
import type { FleetPart } from "../wire/messages.js";
import type { KeptRegion } from "./carry-over.js";

/** What the other regions contribute to an app's snapshot. */
export interface OtherRegions {
  readonly regions: readonly PlacedRegion[];
  readonly missing: readonly Missing[];
  /** A router's response is still on its way. */
  readonly isPending?: boolean;
  /** The app cannot run in any region beyond those in `regions` and `missing`. */
  readonly isWhole?: boolean;
  /** The worker still has a router's last response, or has no routers, so it need not wait for further regions. */
  readonly expectsNoOtherRegion?: boolean;
  /** When the snapshot has to be rebuilt even if nothing changes. */
  readonly expiresAtMs: number;
  /** Computes the age of the link to the router. It is set only while a router is sending the app's changes. */
  readonly liveAge?: Composed["ageMs"];
}

/** Stands for the regions that a worker cannot name. */
export const ALL_OTHERS = "(all others)";
const NO_ANSWER_YET = "no router has answered yet";

export function otherRegions(
  link: Link<FleetPart>,
  entry: Readonly<MirrorEntry<FleetPart>>,
  need: Need,
  nowMs: number,
  { keepMs, viewConfig }: { readonly keepMs: number; readonly viewConfig: ViewConfig },
): OtherRegions {
  const { mirror } = link;
  const { part } = entry;
  const staleReason = link.whyStale(entry, nowMs);
  const isLive = staleReason === undefined;

  // Case 1: no usable state.
  const waitMs = 2 * viewConfig.firstReplyMs;
  if (part === undefined) {
    const deadlineMs = link.isAwaited(entry) ? entry.atMs + waitMs : NOT_AWAITED;
    return pendingUntil(deadlineMs, staleReason ?? NO_ANSWER_YET, nowMs);
  }
  if (isLive && need === "rows") {
    // The caller needs every column, but the cached state may have only those that endpoint lists use.
    const deadlineMs = rowsAwaitedUntilMs(entry, waitMs);
    if (nowMs < deadlineMs) return pendingUntil(deadlineMs, NO_ANSWER_YET, nowMs);
  }

  // A router with an incomplete map of apps is `blind`: it may not know of all the app's regions.
  const isRouterMapComplete = part.blind !== true;
  // Case 2: a router is sending changes.
  if (isLive) {
    const { regions, expiresAtMs } = servableRegions(part, entry.atMs, need, nowMs);
    const liveAge = fleetAgeOf(mirror, entry);
    return { regions, missing: part.missing, isWhole: isRouterMapComplete, expiresAtMs, liveAge };
  }

  // Cases 3 and 4: the changes have stopped. The app may have spread since, so "all others" are missing in both.
  const sinceConfirmedMs = mirror.ageMs(entry, nowMs);
  if (sinceConfirmedMs > keepMs) return allMissing(staleReason);
  const lastKnown = servableRegions(part, entry.atMs, need, nowMs);
  const regions = lastKnown.regions.map((region): PlacedRegion => {
    if (!hasRows(region)) return region;
    // If the router's own link to this region was slow, the region's data is older by that much.
    const extraLagMs = mirror.slowerMs(region.region);
    const ageMs = Math.max(sinceConfirmedMs + extraLagMs, region.ageMs);
    return { ...region, grade: "stale", source: "kept", ageMs, note: staleReason };
  });
  const expiresAtMs = Math.min(lastKnown.expiresAtMs, whenTooOld(sinceConfirmedMs, keepMs, nowMs));
  return { ...allMissing(staleReason), regions, expiresAtMs, expectsNoOtherRegion: isRouterMapComplete };
}

/** Reports all regions as missing, and asks callers to wait unless the deadline has passed. */
function pendingUntil(deadlineMs: number, reason: string, nowMs: number): OtherRegions {
  const isPending = nowMs < deadlineMs;
  return { ...allMissing(reason), isPending, expiresAtMs: isPending ? deadlineMs : Infinity };
}

export function allMissing(reason: string): OtherRegions {
  return { regions: [], missing: [{ region: ALL_OTHERS, reason }], expiresAtMs: Infinity };
}

/** Returns the cached regions that may still be served, with their present ages, and when the first one expires. */
function servableRegions(part: FleetPart, arrivedMs: number, need: Need, nowMs: number) {
  const received: readonly KeptRegion[] = part.regions;
  const regions: PlacedRegion[] = [];
  let expiresAtMs = Infinity;
  const lacksColumns = part.short;
  for (const { ageMaxMs = Infinity, shortened: lacksLongValues, ...reported } of received) {
    // Only a caller that needs whole rows is told that they are incomplete.
    const hasPartialRows = hasRows(reported) && (lacksLongValues ?? lacksColumns) === true;
    const marked: PlacedRegion = need === "rows" && hasPartialRows ? { ...reported, shortened: true } : reported;
    const region = aged(marked, nowMs - arrivedMs);
    // A region has an age limit if its machines were kept from the previous router, because the new router has none.
    if (region.ageMs > ageMaxMs) continue;
    regions.push(region);
    expiresAtMs = Math.min(expiresAtMs, whenTooOld(region.ageMs, ageMaxMs, nowMs));
  }
  return { regions, expiresAtMs };
}

/** False for a region that is only known from the index to have the app. */
function hasRows({ source }: PlacedRegion): boolean {
  return source !== "index";
}

/** The first millisecond at which data that is now `ageMs` old exceeds `ageMaxMs`. */
function whenTooOld(ageMs: number, ageMaxMs: number, nowMs: number): number {
  return nowMs + ageMaxMs - ageMs + 1;
}
