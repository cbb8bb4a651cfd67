/**
 * Combines what all regions have for one machine id, so that the next step of a move can be planned. Each region (a
 * "place") may have a row, and a numbered move note with the state `leaving`, `gone` or `here`. After a move from iad
 * to fra, for example, iad has the note `gone` with `region: "fra"`, and fra has the row and the note `here`.
 *
 * An id can be reused, so the notes are grouped into "lives", each of which is one machine from its creation to its
 * deletion. A life's latest note is its "head", and says in which region the machine counts.
 */
import { homeOf, latestFirst, type RegionNote } from "@patina/endpoints";
import { isRecentMove, isUnfinished, type MachineAt } from "./in-region.js";
import {
  type NotedAt,
  isNoted,
  isSameApp,
  appOfNote,
  storedNoteAt,
  hasExpired,
  visibleNoteAt,
  isSameMachine,
  isRowOf,
} from "./lives.js";

export class Survey {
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

  /** The latest note of each life, the oldest life first. */
  heads(): NotedAt[] {
    const isLatestOfLife = (noted: NotedAt): boolean => this.notes.find((it) => isSameMachine(noted, it)) === noted;
    return this.notes.filter(isLatestOfLife).reverse();
  }

  /** The regions whose row is a current machine, rather than the leftover of a move. */
  machines(): MachineAt[] {
    return this.places.filter((place) => {
      const latest = this.notes.find((noted) => isRowOf(place, noted));
      // `homeOf` is the region in which the machine counts according to the note.
      return place.row !== undefined && (latest === undefined || homeOf(latest) === place.region);
    });
  }

  /** Whether the region to which a machine has gone has no note of its arrival. */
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
    const isOfOtherApp = (noted: NotedAt): boolean => !isSameApp(appOfNote(noted), app) && !hasExpired(noted);
    // Both ends of a lost arrival are reserved until the arrival has been repeated.
    const unconfirmedDepartures = this.heads().filter((head) => isOfOtherApp(head) && this.isArrivalLost(head));
    const startsOrEndsHere = (departure: NotedAt): boolean =>
      departure === place || departure.note.region === place.region;
    if (unconfirmedDepartures.some(startsOrEndsHere)) return true;

    if (!isNoted(place) || !isOfOtherApp(place)) return false;
    // During a move and for ten minutes afterwards, lookups need the note to decide which region's row counts.
    if (isUnfinished(place.note) || isRecentMove(storedNoteAt(place), place.nowMs ?? Infinity)) return true;
    // For a week after a machine's first move, the notes that lookups see also name the region that it first left
    // (`origin`). That region's note is needed for as long as they do.
    return this.notes.some((it) => visibleNoteAt(it)?.origin === place.region);
  }
}
