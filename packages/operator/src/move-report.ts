/**
 * Finds two things that `patina move` reports after it has succeeded: whether it has cancelled an earlier move, and
 * whether the machine gets no traffic on its new worker.
 *
 * Each region records a move's progress in a note. For example, an interrupted move from iad to fra leaves the note
 * `leaving` in iad, and perhaps `here` in fra. Moving the machine to a worker in iad then cancels that move.
 */
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { shellWord } from "@patina/health";
import type { MoveState, Region } from "./move-regions.js";
import type { MovedMachine } from "./move-request.js";

/**
 * Detects that this move has cancelled an earlier one, in which the machine was leaving the region that is now its
 * destination. An earlier attempt to cancel may itself have been interrupted.
 */
export function findCancelledMove(initialStates: readonly MoveState[], { name }: Region): MovedMachine["cancelled"] {
  const { row = null, note = null, worker = null } = initialStates.find(({ region }) => region === name) ?? {};
  if (row === null || note === null) return undefined;
  // A note's `region` is the other end of its move (fra in the example), and each later move has a higher `number`.
  const cancelled = { to: note.region, worker };
  const isLatestMove = initialStates.every((it) => (it.note?.number ?? 0) <= note.number);
  if (note.state === "leaving" && isLatestMove) return cancelled;

  // An interrupted cancellation leaves `here` in fra, and a newer note in iad that is still `open` (unfinished).
  const otherNote = initialStates.find(({ region }) => region === note.region)?.note;
  const hasArrivedThere = otherNote?.state === "here" && otherNote.region === name;
  const wasBeingCancelled = hasArrivedThere && note.open === true && note.number > otherNote.number;
  return wasBeingCancelled ? cancelled : undefined;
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
