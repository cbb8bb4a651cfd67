/**
 * Implements PostgreSQL's `extract`, `date_trunc` and `to_char` for the PostgreSQL listener. Times arrive as normalised
 * UTC text such as `2026-03-01 10:00:30`, so most fields can be read at fixed character positions.
 */
import { unsupported } from "../refusals.ts";
import { DAY, dayOf, microsOf, timeText } from "./times.ts";

/** The character range of each field in a time's text. */
const FIELD_RANGES: ReadonlyMap<string, readonly [start: number, end: number]> = new Map([
  ["year", [0, 4]],
  ["month", [5, 7]],
  ["day", [8, 10]],
  ["hour", [11, 13]],
  ["minute", [14, 16]],
  ["second", [17, 19]],
]);
const PATTERNS: ReadonlyMap<string, string> = new Map([
  ["YYYY", "year"],
  ["MM", "month"],
  ["DD", "day"],
  ["HH24", "hour"],
  ["MI", "minute"],
  ["SS", "second"],
]);
/** Supplies the lowest value of each field that a truncation resets. */
const START = "0001-01-01 00:00:00";

function rangeOf(field: string): readonly [number, number] {
  const range = FIELD_RANGES.get(field);
  if (range !== undefined) return range;
  throw unsupported(`the field "${field}" of a time`, "Use year, quarter, month, week, day, hour, minute or second.");
}

function daysSinceMonday(time: string): number {
  return (dayOf(time).getUTCDay() + 6) % 7;
}

/** Implements `extract`. `dow` and `isodow` are the day of the week, from Sunday as 0 and from Monday as 1. */
export function fieldOf(field: string, time: string): number {
  if (field === "epoch") return Number(microsOf(time)) / 1e6;
  if (field === "second") return Number(time.slice(17)); // Includes the fraction.
  if (field === "dow") return dayOf(time).getUTCDay();
  if (field === "isodow") return daysSinceMonday(time) + 1;
  if (field === "doy") return Number((microsOf(time) - microsOf(truncateTime("year", time))) / DAY) + 1;
  if (field === "quarter") return Math.ceil(fieldOf("month", time) / 3);
  if (field === "week") return isoWeekOf(time);
  return Number(time.slice(...rangeOf(field)));
}

/** A week belongs to the year of its Thursday, so that day's number in the year (`doy`) gives the week's number. */
function isoWeekOf(time: string): number {
  const thursday = timeText(microsOf(truncateTime("week", time)) + 3n * DAY);
  return Math.ceil(fieldOf("doy", thursday) / 7);
}

export function truncateTime(field: string, time: string): string {
  if (field === "week") return timeText(microsOf(time.slice(0, 10)) - BigInt(daysSinceMonday(time)) * DAY);
  if (field === "quarter") {
    const firstMonth = String(fieldOf("quarter", time) * 3 - 2).padStart(2, "0");
    return `${time.slice(0, "YYYY-".length)}${firstMonth}-01 00:00:00`;
  }
  const [, end] = rangeOf(field);
  return time.slice(0, end) + START.slice(end);
}

/**
 * Matches one piece of a format: quoted text, a supported pattern, or any other letter, quote or backslash, which is
 * then rejected. The lookaheads keep a longer, unsupported pattern such as SSSS from being read as SS twice.
 */
const FORMAT_PIECE = /"([^"\\]*)"|YYYY(?!Y)|MM|DD(?!D)|HH24|MI|SS(?!S)|[a-z"\\]/gi;

/** Implements `to_char`. For example, the format `DD.MM. "at" HH24:MI` gives `01.03. at 10:00`. */
export function formatTime(time: string, format: string): string {
  return format.replace(FORMAT_PIECE, (pattern, quoted?: string) => {
    if (quoted !== undefined) return quoted;
    // A pattern must be entirely in upper case or entirely in lower case.
    const field = /^[A-Z\d]+$|^[a-z\d]+$/.test(pattern) ? PATTERNS.get(pattern.toUpperCase()) : undefined;
    if (field === undefined) throw unsupported(`the format "${format}"`, "Use YYYY, MM, DD, HH24, MI and SS.");
    return time.slice(...rangeOf(field));
  });
}
