/**
 * Plans the next step in moving a machine to another region. The source first notes that the machine is leaving, the
 * destination then creates its row, and the source finally deletes the old row. Each step is derived only from the rows
 * and move notes that the regions have now, so an interrupted move continues where it stopped. The caller performs the
 * step, reads the regions again, and repeats until the plan is `done`.
 *
 * For a request to move a machine from iad to fra, the first case that applies gives the step:
 *
 * 1. iad already has the note `leaving`, so fra creates the row (`arrive`).
 * 2. Some move of the machine is unfinished, and is finished or cancelled ("settled"). This deletes iad's old row.
 * 3. The machine is not in fra yet, so iad writes the note `leaving` (`leave`).
 */
import type { MachineAt } from "./in-region.js";
import { appOfNote, hasNotedRow, hasUnexpiredNotedRow, isNoted, hasExpired, isSameApp, type NotedAt } from "./lives.js";
import { settleLives } from "./settle.js";
import type { Settling } from "./settling.js";
import { keepMachineAt, step, firstNote, type MoveStep, followingNote, stepAt } from "./steps.js";
import { Survey } from "./survey.js";

export interface MoveRequest {
  /** The destination, which must be among the regions that were read. */
  readonly to: string;
  /** Selects the machine if several apps use the same id. */
  readonly app?: string | undefined;
  /** Every region of the fleet was read. */
  readonly isWhole: boolean;
}

export type MovePlan =
  | Exclude<Settling, { readonly kind: "orphaned" | "unread" }>
  | { readonly kind: "done" }
  /** No region has the machine. */
  | { readonly kind: "absent" }
  /** The machine is already moving to a different region than the requested one. */
  | { readonly kind: "underway"; readonly from: string; readonly to: string };

/**
 * Each of `places` is one region's row and note for the machine's id, either of which may be missing. While the machine
 * leaves iad for fra, iad's place has `region: "iad"`, and its note has `region: "fra"`, the other end of the move.
 */
export function planMove(places: readonly MachineAt[], request: MoveRequest): MovePlan {
  const survey = new Survey(places, request.isWhole);
  const to = survey.at(request.to);
  if (to === undefined) return { kind: "absent" };
  // `machine` is the place whose row is the machine now. Old rows that a move has left behind do not qualify.
  const [machine, ...otherMachines] = survey.machines().filter((it) => isSameApp(it.app, request.app));
  if (machine !== undefined && otherMachines.length > 0)
    return { kind: "ambiguous", regions: [machine, ...otherMachines].map(({ region }) => region) };
  const app = request.app ?? machine?.app;
  // An id can be reused, so several machines ("lives") may have had it. These places have the latest note of each.
  const latestNotes = survey.heads().filter((place) => isSameApp(appOfNote(place), app));

  // Case 1: the source has begun a move. `hasNotedRow` checks that its note is about the row that it has now.
  const source = latestNotes.find((place) => place === machine && place.note.state === "leaving" && hasNotedRow(place));
  if (source !== undefined) {
    if (source.region !== to.region) return arrive(survey, source, to);
    // The request is to stay in the source. Settling would wait for an unread destination, so cancel the move here.
    const isDestinationUnread = survey.at(source.note.region) === undefined;
    if (isDestinationUnread) return cancelMoveFrom(survey, source);
  }

  // Case 2: an unfinished move is in the way.
  const settling = settleUnfinished(survey, latestNotes, to, machine);
  if (settling !== undefined) return settling;

  // Case 3: begin the move, if there is anything to move.
  if (machine === undefined) return unblockId(survey, to, app);
  return machine === to ? { kind: "done" } : leave(survey, machine, to);
}

/** Replaces the source's note `leaving` with a newer note `here`, so that its row remains the machine. */
function cancelMoveFrom(survey: Survey, source: NotedAt): MovePlan {
  return keepMachineAt(survey, source, source, source.note.region);
}

/** Returns undefined if no unfinished move is in the way. One that only waits for an unreachable region is not. */
function settleUnfinished(
  survey: Survey,
  latestNotes: readonly NotedAt[],
  to: MachineAt,
  machine: MachineAt | undefined,
): MovePlan | undefined {
  const settling = settleLives(survey, latestNotes);
  if (settling === undefined || settling.kind === "unread") return undefined;
  // Only an old row is left. A request to move the machine implies that it is running, so that row can count again.
  if (settling.kind === "orphaned") return step(settling.revival);
  if (settling.kind === "step" && wouldDeleteRequestedRow(settling.step, to, machine))
    return cancelMoveFrom(survey, to);
  return settling;
}

/**
 * Detects a request to turn back halfway. A machine from iad has arrived in fra, and only iad's old row remains to be
 * deleted. If the request is now for iad, that row must be kept, and the move is cancelled instead.
 */
function wouldDeleteRequestedRow(
  { kind, region, note }: MoveStep,
  to: MachineAt,
  machine: MachineAt | undefined,
): to is NotedAt {
  const deletesRequestedRow = kind === "depart" && region === to.region;
  if (!deletesRequestedRow || !isNoted(to)) return false;
  const hasArrivedElsewhere = machine?.region === note.region;
  const isSameMove = to.note.number === note.number && to.note.region === note.region;
  const isStillLeaving = isSameMove && to.note.state === "leaving";
  return hasArrivedElsewhere && isStillLeaving;
}

/** The first step of a move, in which the source notes that the machine is leaving. */
function leave(survey: Survey, from: MachineAt, to: MachineAt): MovePlan {
  if (to.row !== undefined) return { kind: "occupied", region: to.region };
  // A region has only one note per id, and another app may still need it.
  const reserved = [from, to].find((place) => survey.isReserved(place, from.app));
  if (reserved !== undefined) return { kind: "occupied", region: reserved.region };
  // A machine that has moved recently continues its life. Any other begins a new one.
  const hasMovedRecently = isNoted(from) && hasUnexpiredNotedRow(from);
  const note =
    hasMovedRecently && from.note.life !== undefined
      ? followingNote(from, survey.nextNumber, "leaving", to.region)
      : firstNote(from, survey.nextNumber, "leaving", to.region);
  return step({ ...stepAt(from, from.app, { toleratesUpdates: true }), kind: "leave", note });
}

/**
 * The second step, in which the destination creates the row. Its note stays `open` until the old row has been deleted.
 */
function arrive(survey: Survey, from: NotedAt, to: MachineAt): MovePlan {
  const { region, note, app } = from;
  if (note.region !== to.region) return { kind: "underway", from: region, to: note.region };
  if (to.row !== undefined || survey.isReserved(to, app)) return { kind: "occupied", region: to.region };
  const arrived = { ...followingNote(from, note.number, "here", region), open: true } as const;
  return step({ ...stepAt(to, app), kind: "arrive", row: from.row ?? {}, note: arrived });
}

/**
 * Handles a machine that no longer exists anywhere. If it once left the requested region, the note `gone` there would
 * make a new row with its id look like a leftover. This replaces the note, so that such a row counts as a new machine.
 */
function unblockId(survey: Survey, to: MachineAt, app: string | undefined): MovePlan {
  if (!isNoted(to) || hasExpired(to)) return { kind: "absent" };
  const isIdBlocked = to.note.state === "gone" && isSameApp(appOfNote(to), app);
  if (!isIdBlocked || !survey.isWhole) return { kind: "absent" };
  const note = firstNote(to, survey.nextNumber, "here", to.region);
  return step({ ...stepAt(to, appOfNote(to)), kind: "stay", note });
}
