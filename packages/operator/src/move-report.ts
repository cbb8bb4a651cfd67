/**
 * Finds two things that `patina move` reports after it has succeeded: whether it has cancelled an earlier move, and
 * whether the machine (an app instance) gets no traffic on its new worker.
 */
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { shellWord } from "@patina/health";
import type { MoveState, Region } from "./move-regions.js";
import type { MovedMachine } from "./move-request.js";

/**
 * A region's record of the machine's last move. `number` rises with each move. Halfway through a move from iad to fra:
 *
 *   iad's note: { state: "leaving", region: "fra" }   "The machine is leaving for fra."
 *   fra's note: { state: "here", region: "iad" }      "The machine has arrived from iad."
 */
type Note = NonNullable<MoveState["note"]>;

/**
 * Detects that this move has cancelled an earlier one. Suppose that a move from iad to fra was interrupted, and the
 * operator has now moved the machine to a worker in iad. Then iad is `home`, and fra is the abandoned destination.
 *
 * `statesBefore` has what each region held before this command: the machine's row, and a `note` about its last move.
 */
export function findCancelledMove(statesBefore: readonly MoveState[], home: Region): MovedMachine["cancelled"] {
  const homeState = statesBefore.find(({ region }) => region === home.name);
  if (!homeState?.row || !homeState.note) return undefined;
  const { note, worker } = homeState;
  const wasUnfinished = wasStillLeaving(note, statesBefore) || wasHalfCancelled(home.name, note, statesBefore);
  return wasUnfinished ? { to: note.region, worker: worker ?? null } : undefined;
}

/** iad still said "leaving for fra", and no region knew of a later move. */
function wasStillLeaving(homeNote: Note, states: readonly MoveState[]): boolean {
  return homeNote.state === "leaving" && states.every(({ note }) => (note?.number ?? 0) <= homeNote.number);
}

/** An earlier attempt to cancel the move had updated iad's note, but was interrupted before it updated fra's. */
function wasHalfCancelled(home: string, homeNote: Note, states: readonly MoveState[]): boolean {
  const destinationNote = states.find(({ region }) => region === homeNote.region)?.note;
  const stillSaysArrivedFromHome = destinationNote?.state === "here" && destinationNote.region === home;
  if (!stillSaysArrivedFromHome) return false;
  // The cancellation gave iad's note a higher number than fra's. A note is `open` while its move is unfinished.
  const isUnfinishedAtHome = homeNote.open === true;
  return isUnfinishedAtHome && homeNote.number > destinationNote.number;
}

/** Returns the reasons why the machine gets no traffic on its new worker. A failed request only omits a warning. */
export async function trafficWarnings({ name, client, drained }: Region, worker: string): Promise<string[]> {
  const unlisted = "so the machine is in no endpoint list";
  const regionWarnings =
    drained === true
      ? [`region ${name} is drained, ${unlisted}. \`patina region resume --region ${name}\` ends the drain`]
      : [];
  try {
    const { out } = await client.call(API.getWorker, { path: { name: worker } });
    // `out` says why the worker gets no traffic, and is null if it does.
    if (typeof out !== "string" || out === "region-drained") return regionWarnings;
    const remedy = `If it is drained or removed, \`patina workers resume ${shellWord(worker)}\` restores its traffic`;
    return [...regionWarnings, `worker ${worker} gets no traffic (${out}), ${unlisted}. ${remedy}`];
  } catch (thrown) {
    if (!(thrown instanceof AppError)) throw thrown;
    return regionWarnings;
  }
}
