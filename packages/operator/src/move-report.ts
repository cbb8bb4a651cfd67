/**
 * Finds two things that `patina move` reports after it has succeeded: whether it has cancelled an earlier move, and
 * whether the machine (an app instance) gets no traffic on its new worker.
 */
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { shellWord } from "@patina/health";
import type { MoveState, RegionConnection } from "./move-regions.ts";
import type { MovedMachine } from "./move-request.ts";

/**
 * A region's record of the machine's last move. `number` rises with each move. Halfway through a move from iad to fra:
 *
 *   iad's note: { state: "leaving", region: "fra" }   "The machine is leaving for fra."
 *   fra's note: { state: "here", region: "iad" }      "The machine has arrived from iad."
 */
type Note = NonNullable<MoveState["note"]>;

/**
 * Returns the earlier move that this command has cancelled, if any. Suppose that a move from iad to fra was
 * interrupted, and this command has moved the machine to a worker in iad. Then `home` is iad, and the result names fra.
 *
 * `statesBefore` has each region's row and note from before this command.
 */
export function findCancelledMove(
  statesBefore: readonly MoveState[],
  home: RegionConnection,
): MovedMachine["cancelled"] {
  const homeState = statesBefore.find(({ region }) => region === home.name);
  if (!homeState?.row || !homeState.note) return undefined;
  const { note, worker } = homeState;
  const wasUnfinished = wasStillLeaving(note, statesBefore) || wasHalfCancelled(home.name, note, statesBefore);
  return wasUnfinished ? { to: note.region, worker: worker ?? null } : undefined;
}

/** Whether iad still said "leaving for fra", and no region knew of a later move. */
function wasStillLeaving(homeNote: Note, states: readonly MoveState[]): boolean {
  return homeNote.state === "leaving" && states.every(({ note }) => (note?.number ?? 0) <= homeNote.number);
}

/** Whether an earlier cancellation was interrupted after updating iad's note, but before updating fra's note. */
function wasHalfCancelled(home: string, homeNote: Note, states: readonly MoveState[]): boolean {
  const destinationNote = states.find(({ region }) => region === homeNote.region)?.note;
  const stillSaysArrivedFromHome = destinationNote?.state === "here" && destinationNote.region === home;
  if (!stillSaysArrivedFromHome) return false;
  // A cancellation first gives iad a note with a higher number. That note stays `open` until the cancellation ends.
  const isUnfinishedAtHome = homeNote.open === true;
  return isUnfinishedAtHome && homeNote.number > destinationNote.number;
}

/** Returns the reasons why the machine gets no traffic on its new worker. A failed request only omits a warning. */
export async function trafficWarnings({ name, client, drained }: RegionConnection, worker: string): Promise<string[]> {
  const unlisted = "so the machine is in no endpoint list";
  const regionWarnings =
    drained === true
      ? [`region ${name} is drained, ${unlisted}. \`patina region resume --region ${name}\` ends the drain`]
      : [];
  try {
    const { out } = await client.call(API.getWorker, { path: { name: worker } });
    // `out` is the reason why the worker gets no traffic, or null for a worker that gets traffic.
    if (typeof out !== "string" || out === "region-drained") return regionWarnings;
    const remedy = `If it is drained or removed, \`patina workers resume ${shellWord(worker)}\` restores its traffic`;
    return [...regionWarnings, `worker ${worker} gets no traffic (${out}), ${unlisted}. ${remedy}`];
  } catch (thrown) {
    if (!(thrown instanceof AppError)) throw thrown;
    return regionWarnings;
  }
}
