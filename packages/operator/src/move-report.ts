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
 * Detects that this move has cancelled an earlier one. Suppose that a move from iad to fra was interrupted, and the
 * operator has now moved the machine to a worker in iad. Then iad is `home`, and fra is the abandoned destination.
 *
 * `statesBefore` has what each region held before this command: the machine's row, and a `note` about its last move.
 * A note's `region` is the other end of that move, and each later move has a higher `number`.
 */
export function findCancelledMove(statesBefore: readonly MoveState[], home: Region): MovedMachine["cancelled"] {
  const stateIn = (name: string) => statesBefore.find(({ region }) => region === name);
  const { row: homeRow = null, note: homeNote = null, worker = null } = stateIn(home.name) ?? {};
  if (homeRow === null || homeNote === null) return undefined;
  const abandonedDestination = homeNote.region;
  const cancelledMove = { to: abandonedDestination, worker };

  // Case 1: iad still said "leaving for fra", and no region knew of a later move.
  const isLatestMove = statesBefore.every(({ note }) => (note?.number ?? 0) <= homeNote.number);
  if (homeNote.state === "leaving" && isLatestMove) return cancelledMove;

  // Case 2: an attempt to cancel was interrupted too. fra still said "here, from iad", while iad had a newer note,
  // which was marked as unfinished (`open`).
  const destinationNote = stateIn(abandonedDestination)?.note;
  const hadArrived = destinationNote?.state === "here" && destinationNote.region === home.name;
  const wasBeingCancelled = hadArrived && homeNote.open === true && homeNote.number > destinationNote.number;
  return wasBeingCancelled ? cancelledMove : undefined;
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
