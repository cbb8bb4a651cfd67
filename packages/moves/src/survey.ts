/**
 * Combines what all regions have for one machine id, so that the next step of a move can be planned. After a move from
 * iad to fra, the places are:
 *
 *   { region: "iad",      note: { number: 1, state: "gone", region: "fra" } }
 *   { region: "fra", row, note: { number: 1, state: "here", region: "iad" } }
 *
 * Usually all of this is about one machine. But an id can be reused, and two apps can each have a machine `m1`, so the
 * rows and notes may be about several machines.
 */
import { currentRegionOf, latestFirst, type RegionNote } from "@patina/endpoints";
import { isRecentMove, isUnfinished, type MachineAt } from "./in-region.ts";
import {
  appOfNote,
  hasMoveNote,
  hasNoteExpired,
  hasRowOfSameMachine,
  isSameApp,
  isSameMachine,
  type PlaceWithNote,
  storedNoteAt,
  visibleNoteAt,
} from "./same-machine.ts";

export class Survey {
  /** One entry for each region that has answered. */
  readonly places: readonly MachineAt[];
  /** Every region of the fleet has answered. */
  readonly isWhole: boolean;
  /** The places that have a note, with the latest note first. */
  readonly notes: readonly PlaceWithNote[];

  constructor(places: readonly MachineAt[], isWhole: boolean) {
    this.places = places;
    this.isWhole = isWhole;
    this.notes = places.filter(hasMoveNote).sort(latestFirst);
  }

  at(region: string | undefined): MachineAt | undefined {
    return this.places.find((place) => place.region === region);
  }

  get nextMoveNumber(): number {
    return (this.notes[0]?.note.number ?? 0) + 1;
  }

  /**
   * Returns one place for each machine that has used this id: the place with that machine's latest note. The machine
   * that moved longest ago comes first.
   */
  latestNotePerMachine(): PlaceWithNote[] {
    const isLatest = (noted: PlaceWithNote): boolean => this.notes.find((it) => isSameMachine(noted, it)) === noted;
    return this.notes.filter(isLatest).reverse();
  }

  /** Returns the places that have a machine's current row, as opposed to an old row that a move has left behind. */
  placesWithCurrentRow(): MachineAt[] {
    return this.places.filter((place) => {
      if (place.row === undefined) return false;
      const latestNoteAboutRow = this.notes.find((noted) => hasRowOfSameMachine(place, noted));
      if (latestNoteAboutRow === undefined) return true; // No move of this machine is recorded.
      const currentRegion = currentRegionOf(latestNoteAboutRow); // This is fra for both notes in the example above.
      return currentRegion === place.region;
    });
  }

  /** Whether the note says "gone to fra", but fra has no note of the arrival, for example after a restore. */
  isArrivalLost({ note }: RegionNote): boolean {
    const destination = this.at(note.region);
    if (note.state !== "gone" || destination === undefined) return false;
    // Both notes of one move have the same number, so a lower number belongs to an earlier move.
    return (destination.note?.number ?? 0) < note.number;
  }

  /**
   * A region stores only one note per id, but the apps `shop` and `blog` can each have an `m1`. Returns whether `app`
   * must not write the note in `target`, because another app's machine needs it unchanged.
   */
  isNoteReservedForOtherApp(target: MachineAt, app: string | undefined): boolean {
    const isOfOtherApp = (noted: PlaceWithNote): boolean => !isSameApp(appOfNote(noted), app) && !hasNoteExpired(noted);
    // Suppose that fra has lost the arrival of shop's `m1`. The only evidence is that iad says "gone to fra" while fra
    // has no note as new as iad's. If blog wrote a note in either region, shop's move would never be repeated.
    for (const source of this.latestNotePerMachine().filter((latest) => this.isArrivalLost(latest))) {
      const startsOrEndsAtTarget = source === target || source.note.region === target.region;
      if (startsOrEndsAtTarget && isOfOtherApp(source)) return true;
    }
    return hasMoveNote(target) && isOfOtherApp(target) && isNeededByLookups(target, this.notes);
  }
}

function isNeededByLookups(place: PlaceWithNote, allNotes: readonly PlaceWithNote[]): boolean {
  // Lookups need a note until its move has finished. They also need a note for ten minutes after it was written,
  // because they may still be using responses from before the move.
  if (isUnfinished(place.note)) return true;
  const regionClockMs = place.nowMs ?? Infinity; // If the region has not reported its time, the note counts as old.
  if (isRecentMove(storedNoteAt(place), regionClockMs)) return true;

  // For a week after a machine's first move, its notes name the region where it was created (`origin`), say iad. During
  // that week, lookups would mistake a new `m1` in iad for the old row, and hide it. iad's own note prevents that.
  return allNotes.some((notePlace) => visibleNoteAt(notePlace)?.origin === place.region);
}
