/**
 * Works out what a worker can say about an app in its own region. The app's state normally comes from the worker's
 * replica. While that replica is stale, the worker borrows its subscribed apps from a router or a peer.
 */
import type { PlacedRegion } from "@patina/placement";
import type { SnapshotData, DetailLevel } from "../app-snapshot.ts";
import { machinesIn, flagIncompleteRows } from "../sources/region-state.ts";
import type { RegionPart } from "../wire/messages.ts";
import type { BorrowedRegion } from "./borrowed-region.ts";
import type { OwnRegion } from "./own-region.ts";

/** What the worker's own region contributes to the lookup of an app. */
export interface OwnRegionState {
  /** The region's entry in the lookup result, with its machines. Undefined if the app was not found here. */
  readonly here?: PlacedRegion | undefined;
  /** Why the result is incomplete. If this is set, the region may have more machines than `here` lists. */
  readonly failure?: string;
  /** The app has just been requested from a lender, and callers should wait for it. */
  readonly isPending?: boolean;
  /** The same, but `here` has the replica's state for a caller that cannot wait. */
  readonly isProvisional?: boolean;
  /** Computes the delay of the connection to the lender. Set only if the state is borrowed. */
  readonly liveAge?: SnapshotData["ageMs"] | undefined;
}

const STALE_REPLICA_NOTE = "this agent may lack changes of its region";
const CATCHING_UP_NOTE = "this agent has not caught up with its region";
const LATE_WORKERS_NAMED_MAX = 3;

/** Reads the app in the worker's region. If `need` is `rows`, the result also says whether the rows are incomplete. */
export function ownRegionState(
  replica: OwnRegion,
  borrowed: BorrowedRegion,
  app: string,
  need: DetailLevel,
): OwnRegionState {
  if (!borrowed.isAwaited(app)) return readState(replica, borrowed, app, need);
  if (!borrowed.isCatchingUp) return { failure: STALE_REPLICA_NOTE, isPending: true };
  return { ...readState(replica, borrowed, app, need), isProvisional: true };
}

function readState(replica: OwnRegion, borrowed: BorrowedRegion, app: string, need: DetailLevel): OwnRegionState {
  // Choose the source: the borrowed copy if there is one, and otherwise the replica. `staleMs` is how long the chosen
  // source may have been missing changes, and is 0 if it is current.
  const { part: stateInReplica, failure: readFailure } = replica.replyOf(app);
  const lent = borrowed.replacementFor(app, stateInReplica);
  const { part: appState, staleMs } = lent ?? { part: stateInReplica, staleMs: replica.staleMs?.() ?? 0 };
  // An undefined state means that the read has failed. An app that is merely absent has a state with `class: null`.
  if (appState === undefined) return { failure: readFailure ?? "" };

  const here = toPlacedRegion(replica.name, flagIncompleteRows(need, appState), staleMs);
  const liveAge = lent?.ageMs;
  // A state that may lack changes is still served, but with a failure, so that the lookup counts as incomplete.
  return staleMs > 0 ? { here, liveAge, failure: STALE_REPLICA_NOTE } : { here, liveAge };
}

/**
 * Converts an app's state into the region's entry in a lookup result. `staleMs` is how long the state's source may have
 * been missing changes.
 */
export function toPlacedRegion(region: string, appState: RegionPart, staleMs: number): PlacedRegion | undefined {
  // The class is `serving` or `standby`, or null if the region does not have the app.
  if (appState.class === null) return undefined;
  const { machines: instances, ...listDetails } = machinesIn(appState);
  const contents = { source: "region" as const, instances, ...listDetails };

  // The entry can be outdated for two reasons: its source is stale now, or the agent that read the state lacked changes
  // at that time. The greater age is reported.
  const ageMs = Math.max(appState.age_ms ?? 0, staleMs);
  if (ageMs === 0) return { region, class: appState.class, grade: "live", ageMs, ...contents };
  const note = staleMs > 0 ? STALE_REPLICA_NOTE : lagNote(appState);
  return { region, class: appState.class, grade: "stale", ageMs, note, ...contents };
}

/** A state names late workers only if the rest of the replica was current. */
function lagNote({ late_workers: workers = [] }: RegionPart): string {
  if (workers.length === 0) return CATCHING_UP_NOTE;
  const who = workers.length > LATE_WORKERS_NAMED_MAX ? `${workers.length} workers` : workers.join(", ");
  return `the latest changes of ${who} may not have arrived`;
}
