/**
 * Works out what a worker can say about an app in all regions except its own. A router sends the app's state and its
 * changes over a connection (`link`), which caches them in its `mirror`. If the changes stop arriving, the worker
 * serves the last known machines for `keepMs`. Without a usable state, it reports the other regions as missing.
 */
import { asLastKnown, listsMachines, type Missing, type PlacedRegion } from "@patina/placement";
import type { SnapshotData, DetailLevel } from "../app-snapshot.ts";
import type { ViewConfig } from "../config.ts";
import type { Link } from "../link/link.ts";
import type { MirrorEntry } from "../link/mirror.ts";
import { fleetAgeFunction } from "../sources/ages.ts";
import { NOT_AWAITED, rowsAwaitedUntilMs } from "../sources/region-state.ts";
import type { FleetPart } from "../wire/messages.ts";
import { servableRegions, whenTooOld } from "./servable-regions.ts";

/** What the other regions contribute to an app's snapshot. */
export interface OtherRegions {
  readonly regions: readonly PlacedRegion[];
  readonly missing: readonly Missing[];
  /** A router's response is still on its way. */
  readonly isPending?: boolean;
  /** A connected router confirms that the app runs in no region beyond those in `regions` and `missing`. */
  readonly isWhole?: boolean;
  /** No further region is expected: `isWhole` held until the router's updates stopped, or the worker has no routers. */
  readonly expectsNoOtherRegion?: boolean;
  /** When the snapshot has to be rebuilt even if nothing changes. */
  readonly expiresAtMs: number;
  /** Computes how far the router's updates may be lagging. It is set only while a router is sending them. */
  readonly liveAge?: SnapshotData["ageMs"];
}

/** Stands for the regions that a worker cannot name. */
export const ALL_OTHERS = "(all others)";
const NO_ANSWER_YET = "no router has answered yet";

interface CachedApp {
  readonly mirror: Link<FleetPart>["mirror"];
  readonly entry: Readonly<MirrorEntry<FleetPart>>;
  readonly appState: FleetPart;
  /** `rows` if the caller needs every column of the machines, and not only those for endpoint lists. */
  readonly need: DetailLevel;
}

/** Returns the app's other regions as live, last known or missing. `entry` is the app's entry in the link's cache. */
export function otherRegions(
  link: Link<FleetPart>,
  entry: Readonly<MirrorEntry<FleetPart>>,
  need: DetailLevel,
  nowMs: number,
  { keepMs, viewConfig }: { readonly keepMs: number; readonly viewConfig: ViewConfig },
): OtherRegions {
  const { part: appState } = entry;
  const whyUpdatesStopped = link.whyStale(entry, nowMs);
  const waitMs = 2 * viewConfig.firstReplyMs; // The router itself may wait `firstReplyMs` for the regions.
  if (appState === undefined) {
    // No state has arrived yet, so `entry.atMs` is still the time of the request. Callers wait only if a response is
    // expected: `NOT_AWAITED` is a deadline in the past.
    const { atMs: requestedAtMs } = entry;
    const deadlineMs = link.isAwaited(entry) ? requestedAtMs + waitMs : NOT_AWAITED;
    return pendingUntil(deadlineMs, whyUpdatesStopped ?? NO_ANSWER_YET, nowMs);
  }

  const cached = { mirror: link.mirror, entry, appState, need };
  if (whyUpdatesStopped !== undefined) return lastKnownRegions(cached, whyUpdatesStopped, keepMs, nowMs);
  if (need === "rows") {
    // The caller needs every column. If only the endpoint columns have arrived so far, wait for the whole rows.
    const deadlineMs = rowsAwaitedUntilMs(entry, waitMs);
    if (nowMs < deadlineMs) return pendingUntil(deadlineMs, NO_ANSWER_YET, nowMs);
  }
  return liveRegions(cached, nowMs);
}

/** Returns the regions as the router reports them, for use while the router is sending updates. */
function liveRegions({ mirror, entry, appState, need }: CachedApp, nowMs: number): OtherRegions {
  // This drops the regions whose data has grown too old since the state arrived, at `entry.atMs`.
  const { regions, expiresAtMs } = servableRegions(appState, entry.atMs, need, nowMs);
  const liveAge = fleetAgeFunction(mirror, entry);
  return { regions, missing: appState.missing, isWhole: routerKnewAllRegions(appState), expiresAtMs, liveAge };
}

/** Returns the cached regions, marked as stale, for up to `keepMs` after the router's updates have stopped. */
function lastKnownRegions(cached: CachedApp, reason: string, keepMs: number, nowMs: number): OtherRegions {
  const { mirror, entry, appState, need } = cached;
  const sinceConfirmedMs = mirror.ageMs(entry, nowMs);
  if (sinceConfirmedMs > keepMs) return allMissing(reason);

  const servable = servableRegions(appState, entry.atMs, need, nowMs);
  const regions = servable.regions.map((region): PlacedRegion => {
    if (!listsMachines(region)) return region;
    // If the router's own link to this region was slow, the region's data is older by that much.
    const extraLagMs = mirror.extraLagMs(region.region);
    const ageMs = Math.max(sinceConfirmedMs + extraLagMs, region.ageMs);
    return asLastKnown(region, ageMs, reason);
  });
  const expiresAtMs = Math.min(servable.expiresAtMs, whenTooOld(sinceConfirmedMs, keepMs, nowMs));
  // The app may have spread to further regions since the last update, so "(all others)" is reported as missing.
  const { missing } = allMissing(reason);
  return { regions, missing, expiresAtMs, expectsNoOtherRegion: routerKnewAllRegions(appState) };
}

/** A router calls itself `blind` while its index of apps is incomplete. */
function routerKnewAllRegions(appState: FleetPart): boolean {
  return appState.blind !== true;
}

/** Reports all regions as missing, and asks callers to wait unless the deadline has passed. */
function pendingUntil(deadlineMs: number, reason: string, nowMs: number): OtherRegions {
  const isPending = nowMs < deadlineMs;
  return { ...allMissing(reason), isPending, expiresAtMs: isPending ? deadlineMs : Infinity };
}

export function allMissing(reason: string): OtherRegions {
  return { regions: [], missing: [{ region: ALL_OTHERS, reason }], expiresAtMs: Infinity };
}
