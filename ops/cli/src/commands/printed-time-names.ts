/**
 * Lists the names of months, weekdays and time zones that may appear in a time that a user pastes, such as
 * `Tue Dec 22 14:32:00 CET 2026`. `printed-time.ts` looks up each word here, in lower case.
 */

/**
 * One entry per month, with its spellings separated by spaces. A word matches if it has at least three letters and is
 * a prefix of a spelling, so `jan` and `janv` both mean January. Dutch, German and French spellings are included if
 * they begin like the English one.
 */
export const MONTHS = [
  "january januari janvier",
  "february februari",
  "march mars",
  "april",
  "may",
  "june juni",
  "july juli",
  "augustus", // The English name is a prefix of this Dutch one.
  "september septembre",
  "october octobre",
  "november novembre",
  "december",
];
export const WEEKDAYS = ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];

/**
 * The abbreviations that have a single offset in the time zone database, by hours ahead of UTC. CDT and PST have their
 * American meanings, as in the email standard.
 */
const ZONES: readonly (readonly [hours: number, names: string])[] = [
  [-11, "sst"],
  [-10, "hst"],
  [-9, "akst hdt"],
  [-8, "akdt pst"],
  [-7, "mst pdt"],
  [-6, "mdt"],
  [-5, "cdt est"],
  [-4, "ast edt"],
  [-3.5, "nst"],
  [-3, "adt"],
  [-2.5, "ndt"],
  [0, "gmt ut utc wet z"],
  [1, "bst cet wat west"],
  [2, "cat cest eet sast"],
  [3, "eat eest idt msk"],
  [5, "pkt"],
  [7, "wib"],
  [8, "awst hkt wita"],
  [9, "jst kst wit"],
  [9.5, "acst"],
  [10, "aest chst"],
  [10.5, "acdt"],
  [11, "aedt"],
  [12, "nzst"],
  [13, "nzdt"],
];
/** The minutes ahead of UTC for each abbreviation, such as 60 for `cet`. */
export const ZONE_MINUTES = new Map(
  ZONES.flatMap(([hours, names]) => names.split(" ").map((it) => [it, hours * 60] as const)),
);
/** CST is used in both America and China, and IST in India, Ireland and Israel. */
const AMBIGUOUS_ZONES = new Set(["cst", "ist"]);
/** To a user in Manila, PST may also mean Philippine Standard Time. In Havana, CDT may mean Cuba Daylight Time. */
const AMBIGUOUS_IN_LOCAL_ZONE: Readonly<Record<string, string>> = { "Asia/Manila": "pst", "America/Havana": "cdt" };

export function isAmbiguousZone(word: string, localZone: string): boolean {
  return AMBIGUOUS_ZONES.has(word) || AMBIGUOUS_IN_LOCAL_ZONE[localZone] === word;
}
