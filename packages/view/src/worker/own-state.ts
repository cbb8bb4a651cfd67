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
  /** The region's entry in the lookup result, with its machines. Undefined if the app was not found here. */
  readonly here?: PlacedRegion | undefined;
  readonly failure?: string;
  /** The app has just been requested from a router, and callers should wait for it. */
  readonly isPending?: boolean;
  /** If the app is borrowed, how far the connection through the router is behind. */
  readonly liveAge?: Composed["ageMs"] | undefined;
}

const STALE_REPLICA_NOTE = "this agent may lack changes of its region";
const CATCHING_UP_NOTE = "this agent has not caught up with its region";

/** `need` says whether the caller needs whole rows, and must therefore be told if they were shortened. */
export function ownRegionState(replica: OwnRegion, borrowed: BorrowedRegion, app: string, need: Need): OwnRegionState {
  if (borrowed.isAwaited(app)) return { failure: STALE_REPLICA_NOTE, isPending: true };
  const fromReplica = replica.replyOf(app);
  const fromRouter = borrowed.replacementFor(app, fromReplica.part);
  const { part, staleMs } = fromRouter ?? { part: fromReplica.part, staleMs: replica.staleMs?.() ?? 0 };
  if (part === undefined) return { failure: fromReplica.failure ?? "" };
  const here = placedHere(replica.name, partFor(need, part), staleMs);
  const liveAge = fromRouter?.ageMs;
  return staleMs > 0 ? { here, liveAge, failure: STALE_REPLICA_NOTE } : { here, liveAge };
}

/**
 * Converts a part into a region's entry in a lookup result. Undefined if the region does not have the app. The entry is
 * stale if its source is (`staleMs`), or if the part states an age itself, because its agent has not caught up.
 */
export function placedHere(region: string, part: RegionPart, staleMs: number): PlacedRegion | undefined {
  if (part.class === null) return undefined;
  const { machines: instances, ...more } = machinesIn(part);
  const ageMs = Math.max(part.age_ms ?? 0, staleMs);
  const contents = { source: "region" as const, instances, ...more };
  if (ageMs === 0) return { region, class: part.class, grade: "live", ageMs, ...contents };
  const note = staleMs > 0 ? STALE_REPLICA_NOTE : CATCHING_UP_NOTE;
  return { region, class: part.class, grade: "stale", ageMs, note, ...contents };
}
