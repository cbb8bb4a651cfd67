/**
 * Works out what a worker can say about an app in its own region. The app's state (its "part") normally comes from the
 * worker's replica. While that replica is stale, the worker "borrows" its subscribed apps through a router instead. A
 * state that may lack changes is still served, but with its age and a failure, so that the lookup counts as incomplete.
 */
import type { PlacedRegion } from "@patina/placement";
import type { Composed, Need } from "../app-snapshot.js";
import { machinesIn, partFor } from "../sources/region-answers.js";
import type { RegionPart } from "../wire/messages.js";
import type { BorrowedRegion } from "./borrowed-region.js";
import type { OwnRegion } from "./own-region.js";

/**
 * What the worker's own region contributes. If `failure` is set, the region may have more machines than `here` lists.
 */
export interface OwnRegionState {
  readonly here?: PlacedRegion | undefined;
  readonly failure?: string;
  readonly isPending?: boolean;
  /** The age of the link, if the region is read through a router. */
  readonly liveAge?: Composed["ageMs"] | undefined;
}

const STALE_HERE = "this agent may lack changes of its region";
const BEHIND = "this agent has not caught up with its region";

export function ownRegionState(replica: OwnRegion, borrowed: BorrowedRegion, app: string, need: Need): OwnRegionState {
  if (borrowed.isAwaited(app)) return { failure: STALE_HERE, isPending: true };
  const reply = replica.replyOf(app);
  const relayed = borrowed.replacementFor(app, reply.part);
  const { part, staleMs } = relayed ?? { part: reply.part, staleMs: replica.staleMs?.() ?? 0 };
  if (part === undefined) return { failure: reply.failure ?? "" };
  const here = placedHere(replica.name, partFor(need, part), staleMs);
  const liveAge = relayed?.ageMs;
  return staleMs > 0 ? { here, liveAge, failure: STALE_HERE } : { here, liveAge };
}

/** Converts a part into a region of a placement. Undefined if the region does not have the app. */
export function placedHere(region: string, part: RegionPart, staleMs: number): PlacedRegion | undefined {
  if (part.class === null) return undefined;
  const { machines: instances, ...more } = machinesIn(part);
  const ageMs = Math.max(part.age_ms ?? 0, staleMs);
  const note = staleMs > 0 ? STALE_HERE : BEHIND;
  const age = ageMs === 0 ? ({ grade: "live", ageMs } as const) : ({ grade: "stale", ageMs, note } as const);
  return { region, class: part.class, ...age, source: "region", instances, ...more };
}
