/**
 * Lets users paste a time as `date`, `systemctl`, an HTTP header or a cloud console prints it. For example, `Tue Dec 22
 * 14:32:00 CET 2026` becomes `2026-12-22 14:32:00 +01:00`, which `readTime` can parse. Every word must be recognised.
 * `Date.parse` is not used because it ignores unknown words, and could silently select the wrong time for a restore.
 */
import { AppError, TIME_FORMS } from "@patina/base";

/** Matches `2026-12-22` and `2026/12/22`, and the `t` that joins an ISO date to its time. */
const NUMERIC_DAY = /\b(\d{4})([-/])(\d\d?)\2(\d\d?)(?:t(?=\d)|\b)/;
/** Matches dates such as `29-Dec-2026`, whose dashes must not be read as UTC offsets. */
const JOINED_DAY = /\b([a-z\d]+)([-/.])([a-z]{3,}|(?<=[a-z].)\d\d?)\2(\d+)\b:?/;
/** Matches `14:32`, `14:32:00.5` and `2:32 p.m.`, but not the `01:00` of the offset `+01:00`. */
const CLOCK = /(?<![\d+-])(\d\d?:\d\d(?::\d\d(?:[.,]\d+)?)?)(?!\d) *(?:([ap])\.?m\b\.?)?/;
/** Matches `+01:00`, `-0500` and `utc+1`. */
const OFFSET = /(?:\b(?:utc|gmt|ut) *)?([+-])(\d\d?)(?::?([0-5]\d))?(?![\d:])/g;
/** JavaScript spells the zone out after its offset. */
const SPELLED_ZONE = /(?<=gmt[+-]\d{4}) \([^\d()]+\)$/;

/** `systemctl status` repeats a time as an age: `…; 1h 5min ago`. */
const SYSTEMD_AGE = /; (?:\d+ ?[a-z]+ )+ago$/;

interface Parts {
  year?: string;
  month?: number;
  day?: string;
  weekday?: number;
  /** `today` or `yesterday`. */
  relativeDay?: string;
  clock?: string;
  /** Every UTC offset that the text states or names, in minutes. */
  readonly zoneMinutes: Set<number>;
  ambiguousZone?: string;
}

/**
 * Returns undefined if the text is not a recognised time, and throws `bad-request` if it is ambiguous. `localZone` is
 * this host's time zone.
 */
export function rewritePrintedTime(typed: string, localZone: string): string | undefined {
  const parts: Parts = { zoneMinutes: new Set() };
  // Cut the numeric date, the clock time and any UTC offsets out of the text, recording each in `parts`. The words that
  // remain are then classified one by one.
  let rest = normalise(typed);
  rest = takeNumericDate(rest, parts);
  rest = rest.replace(JOINED_DAY, " $1 $3 $4 "); // `29-dec-2026` becomes three words.
  rest = takeClock(rest, parts);
  rest = takeOffsets(rest, parts);
  const words = rest.split(/[ ,()]+|\.(?: |$)/).filter((word) => word !== "" && word !== "at");
  if (!words.every((word) => assignWord(word, parts, localZone))) return undefined;

  const day = formatDate(typed, parts);
  if (day === undefined) return undefined;
  // The text must have a clock time or a date with a year. A date alone means midnight.
  if (parts.clock === undefined && parts.year === undefined) return undefined;
  return `${day} ${parts.clock ?? "00:00"}${formatZone(typed, parts)}`.trim();
}

function normalise(typed: string): string {
  const unicodeMinus = "\u2212";
  const text = typed.toLowerCase().replaceAll(unicodeMinus, "-").replaceAll(/\s+/g, " ").trim();
  return text.replace(SPELLED_ZONE, "").replace(SYSTEMD_AGE, "");
}

function takeNumericDate(text: string, parts: Parts): string {
  return text.replace(NUMERIC_DAY, (_match, year: string, _separator, month: string, day: string) => {
    Object.assign(parts, { year, month: Number(month), day });
    return " ";
  });
}

function takeClock(text: string, parts: Parts): string {
  return text.replace(CLOCK, (_match, time: string, amOrPm: string | undefined) => {
    parts.clock = amOrPm === undefined ? time : `${time} ${amOrPm}m`;
    return " ";
  });
}

function takeOffsets(text: string, parts: Parts): string {
  return text.replaceAll(OFFSET, (_match, sign: string, hours: string, minutes = "0") => {
    const distance = Number(hours) * 60 + Number(minutes);
    parts.zoneMinutes.add(sign === "-" ? -distance : distance);
    return " ";
  });
}

/**
 * Stores the word in the matching field of `parts`. Returns false if the word is unknown or the field was already set.
 */
function assignWord(word: string, parts: Parts, localZone: string): boolean {
  const set = <Key extends keyof Parts>(key: Key, value: Parts[Key]): boolean => {
    const isFree = parts[key] === undefined;
    parts[key] = value;
    return isFree;
  };
  if (isAmbiguousZone(word, localZone)) return set("ambiguousZone", word);
  const zone = ZONE_MINUTES.get(word);
  if (zone !== undefined) {
    // A zone may be named twice, as in `+01:00 CET`. `formatZone` rejects offsets that disagree.
    parts.zoneMinutes.add(zone);
    return true;
  }
  if (word === "today" || word === "yesterday") return set("relativeDay", word);
  if (/^\d{4}$/.test(word)) return set("year", word);
  if (/^\d\d?$/.test(word)) return set("day", word);
  const isNamed = (names: string): boolean => word.length >= 3 && names.split(" ").some((it) => it.startsWith(word));
  if (MONTHS.some(isNamed)) return set("month", MONTHS.findIndex(isNamed) + 1);
  return WEEKDAYS.some(isNamed) && set("weekday", WEEKDAYS.findIndex(isNamed));
}

/**
 * Returns the date, `today`, `yesterday`, or "" if the text has no date. A missing day means the first of the month.
 * Returns undefined if a date lacks its year or month, or is combined with `today` or `yesterday`.
 */
function formatDate(typed: string, { year, month, day, weekday, relativeDay }: Parts): string | undefined {
  const hasCalendarPart = [year, month, day, weekday].some((part) => part !== undefined);
  if (!hasCalendarPart) return relativeDay ?? "";
  if (year === undefined || month === undefined || relativeDay !== undefined) return undefined;
  const date = `${year}-${twoDigits(month)}-${twoDigits(day ?? 1)}`;
  const actualWeekday = new Date(Date.UTC(Number(year), month - 1, Number(day ?? 1))).getUTCDay();
  if (weekday === undefined || weekday === actualWeekday) return date;
  throw ambiguityError(`the day of the week in ${typed} does not match ${date}`, "Correct one of them.");
}

/**
 * Returns the UTC offset, or "" if the text has no zone. An ambiguous abbreviation is accepted only next to an offset.
 */
function formatZone(typed: string, { zoneMinutes, ambiguousZone }: Parts): string {
  const [minutes, other] = zoneMinutes;
  const remedy = "Use a single UTC offset instead, such as +08:00.";
  if (other !== undefined) throw ambiguityError(`${typed} names two time zones`, remedy);
  if (minutes !== undefined) return ` ${formatOffset(minutes)}`;
  if (ambiguousZone === undefined) return "";
  throw ambiguityError(`${ambiguousZone.toUpperCase()} is the name of several time zones`, remedy);
}

/** For example, -210 becomes `-03:30`. */
function formatOffset(minutes: number): string {
  const sign = minutes < 0 ? "-" : "+";
  const distance = Math.abs(minutes);
  return `${sign}${twoDigits(Math.floor(distance / 60))}:${twoDigits(distance % 60)}`;
}

function ambiguityError(message: string, remedy: string): AppError {
  return new AppError("bad-request", message, { hint: `${remedy} Write a time such as ${TIME_FORMS}.` });
}

function twoDigits(number: number | string): string {
  return String(number).padStart(2, "0");
}

/**
 * One entry per month, with its spellings separated by spaces. A word matches if it has at least three letters and is
 * a prefix of a spelling, so `jan` and `janv` both mean January. Dutch, German and French spellings are included if
 * they begin like the English one.
 */
const MONTHS = [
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
const WEEKDAYS = ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];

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
const ZONE_MINUTES = new Map(
  ZONES.flatMap(([hours, names]) => names.split(" ").map((it) => [it, hours * 60] as const)),
);
/** CST is used in both America and China, and IST in India, Ireland and Israel. */
const AMBIGUOUS_ZONES = new Set(["cst", "ist"]);
/** To a user in Manila, PST may also mean Philippine Standard Time. In Havana, CDT may mean Cuba Daylight Time. */
const AMBIGUOUS_IN_LOCAL_ZONE: Readonly<Record<string, string>> = { "Asia/Manila": "pst", "America/Havana": "cdt" };

function isAmbiguousZone(word: string, localZone: string): boolean {
  return AMBIGUOUS_ZONES.has(word) || AMBIGUOUS_IN_LOCAL_ZONE[localZone] === word;
}
