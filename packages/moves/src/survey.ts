/**
 * Combines what all regions have for one machine id, so that the next step of a move can be planned. Each region (a
 * "place") may have a row, and a numbered move note with the state `leaving`, `gone` or `here`. After a move from iad
 * to fra, for example, iad has the note `gone` with `region: "fra"`, and fra has the row and the note `here`.
 *
 * An id can be reused, so the notes may be about several machines. Each machine's latest note says where it is now.
 */
import { homeOf, latestFirst, type RegionNote } from "@patina/endpoints";
import type { MachineAt } from "./in-region.js";
import { appOfNote, hasExpired, isNoted, isRowOf, isSameApp, isSameMachine, type NotedAt } from "./lives.js";
import { isNeededByLookups } from "./needed-notes.js";

export class Survey {
  /** One entry for each region that has answered: its name (`region`), and its `row` and `note` if it has them. */
  readonly places: readonly MachineAt[];
  /** Every region of the fleet has answered. */
  readonly isWhole: boolean;
  /** The regions that have a note, with the latest note first. */
  readonly notes: readonly NotedAt[];

  constructor(places: readonly MachineAt[], isWhole: boolean) {
    this.places = places;
    this.isWhole = isWhole;
    this.notes = places.filter(isNoted).sort(latestFirst);
  }

  at(region: string | undefined): MachineAt | undefined {
    return this.places.find((place) => place.region === region);
  }

  get nextNumber(): number {
    return (this.notes[0]?.note.number ?? 0) + 1;
  }

  /** The latest note of each machine that has had this id, from the oldest to the newest. */
  heads(): NotedAt[] {
    const isLatest = (noted: NotedAt): boolean => this.notes.find((it) => isSameMachine(noted, it)) === noted;
    return this.notes.filter(isLatest).reverse();
  }

  /** The regions whose row is a current machine, rather than the leftover of a move. */
  machines(): MachineAt[] {
    return this.places.filter((place) => {
      if (place.row === undefined) return false;
      const latestNoteAboutRow = this.notes.find((noted) => isRowOf(place, noted));
      if (latestNoteAboutRow === undefined) return true; // No move of this machine is recorded.
      const currentRegion = homeOf(latestNoteAboutRow);
      return currentRegion === place.region;
    });
  }

  /** Whether the region to which a machine has gone has no note of its arrival, for example after a restore. */
  isArrivalLost({ note }: RegionNote): boolean {
    const destination = this.at(note.region);
    if (note.state !== "gone" || destination === undefined) return false;
    // Both notes of one move have the same number, so a lower number belongs to an earlier move.
    return (destination.note?.number ?? 0) < note.number;
  }

  /**
   * Whether an app other than `app` still needs this region's note. Two apps can use the same machine id, but a region
   * has only one note per id, so a move of `app` would overwrite the other app's note.
   */
  isReserved(place: MachineAt, app: string | undefined): boolean {
    // A note expires a week after its move has finished, and then reserves nothing.
    const isOfOtherApp = (noted: NotedAt): boolean => !isSameApp(appOfNote(noted), app) && !hasExpired(noted);

    // A move whose arrival was lost must be repeated, and a new note at either of its ends would hide that.
    const movesToRepeat = this.heads().filter((latest) => this.isArrivalLost(latest));
    const startsOrEndsHere = (source: NotedAt): boolean => source === place || source.note.region === place.region;
    if (movesToRepeat.filter(startsOrEndsHere).some(isOfOtherApp)) return true;

    return isNoted(place) && isOfOtherApp(place) && isNeededByLookups(place, this.notes);
  }
}
