/**
 * Parses a point in time as people type it: a relative time such as `10 minutes ago`, a time of day, a date, or a Unix
 * timestamp. Every command and API route that takes a time uses this parser, so all accept the same forms.
 */
import { AppError } from "./app-error.ts";
import { durationMs } from "./duration.ts";
import { DAY_MS, parseTimeOfDay } from "./time-of-day.ts";

export interface TimeContext {
  readonly nowMs: number;
  /**
   * Returns how far the user's time zone is ahead of UTC at a given moment. An agent does not know its client's time
   * zone, and leaves this out.
   */
  readonly zoneMsAt?: (atMs: number) => number;
}

export interface ParsedTime {
  readonly atMs: number;
  /**
   * How long ago, if the text was a relative time. The caller can pass this on to a host with a more reliable clock.
   */
  readonly ageMs?: number;
}

export const TIME_FORMS = "`10 minutes ago`, `09:15`, `yesterday 23:40`, `2026-03-01 12:00 UTC`, or Unix seconds";

/** Relative times further back than this are not accepted as dates. */
const AGE_MS_MAX = 100_000 * DAY_MS;
const UNIT_MS = new Map([
  ["sec", 1000],
  ["second", 1000],
  ["min", 60_000],
  ["minute", 60_000],
  ["hr", 3_600_000],
  ["hour", 3_600_000],
  ["day", DAY_MS],
  ["week", 7 * DAY_MS],
]);
/** `10 minutes`, `1.5hrs` or `an hour`. The unit is captured without its plural `s`. */
const COUNT_AND_UNIT = /^(\d+(?:\.\d+)? *|an? +)([a-z]+?)s?$/;
const UNIX_SECONDS = /^@?\d{10}(\.\d+)?$/;
const UNIX_MILLISECONDS = /^\d{13}$/;
/** A leading `2026-03-01`, `today` or `yesterday`, with the `t` or the spaces that separate it from a time of day. */
const DAY = /^(?:(\d{4})-(\d\d)-(\d\d)|(today|yesterday))(?:$|t| +)/;
/** The compact form that checkpoint ids use, such as `20260301t120000`. */
const COMPACT = /^(\d{4})(\d\d)(\d\d)t(\d\d)(\d\d)(\d\d)/;

/**
 * Returns undefined if the text is not a time. Throws `bad-request` if the date does not exist, or if a time of day
 * gets a time zone from neither the text nor the context. A date alone needs no zone.
 */
export function readTime(typed: string, context: TimeContext): ParsedTime | undefined {
  const text = typed.trim().toLowerCase();
  const ageMs = parseAge(text);
  if (ageMs !== undefined) return ageMs <= AGE_MS_MAX ? { atMs: Math.floor(context.nowMs - ageMs), ageMs } : undefined;
  if (UNIX_SECONDS.test(text)) return { atMs: Math.round(Number(text.replace("@", "")) * 1000) };
  if (UNIX_MILLISECONDS.test(text)) return { atMs: Number(text) };
  const atMs = parseCalendarTime(typed, text.replace(COMPACT, "$1-$2-$3t$4:$5:$6"), context);
  return atMs === undefined ? undefined : { atMs };
}

/** Parses a relative time such as `now`, `an hour ago` or `1h30m` into milliseconds. */
function parseAge(text: string): number | undefined {
  if (text === "now") return 0;
  const age = text.replace(/ +ago$/, "");
  const [, count = "", unit = ""] = COUNT_AND_UNIT.exec(age) ?? [];
  const unitMs = UNIT_MS.get(unit);
  if (unitMs === undefined) return durationMs(age);
  const units = count.startsWith("a") ? 1 : Number(count);
  return units * unitMs;
}

/** Parses a date, a time of day, or both. `text` is the normalised input, and `typed` is the original for messages. */
function parseCalendarTime(typed: string, text: string, { nowMs, zoneMsAt }: TimeContext): number | undefined {
  const [dayText = "", year, month, day, todayOrYesterday] = DAY.exec(text) ?? [];
  const dateMs = year === undefined ? undefined : utcMidnightMs(year, Number(month), Number(day), dayText);
  // A date without a time means midnight UTC, as in other ISO 8601 parsers.
  if (dateMs !== undefined && text === dayText) return dateMs;

  const timeOfDay = parseTimeOfDay(text.slice(dayText.length));
  if (timeOfDay === undefined) return undefined;
  const { sinceMidnightMs, zoneMs } = timeOfDay;
  // A time zone in the text takes precedence over the user's own.
  const zoneAt = zoneMs === undefined ? zoneMsAt : (): number => zoneMs;
  if (zoneAt === undefined) {
    throw new AppError("bad-request", `${typed} does not include a time zone`, {
      hint: "Add a time zone, as in `2026-11-22T20:13:45Z` for UTC, or `…+01:00`.",
    });
  }
  if (dateMs !== undefined) return localToUnixMs(dateMs + sinceMidnightMs, zoneAt);

  const localNowMs = nowMs + zoneAt(nowMs);
  const localMidnightMs = Math.floor(localNowMs / DAY_MS) * DAY_MS;
  const todayAtMs = localToUnixMs(localMidnightMs + sinceMidnightMs, zoneAt);
  // A time without a day means its most recent occurrence.
  const isYesterday = todayOrYesterday === undefined ? todayAtMs > nowMs : todayOrYesterday === "yesterday";
  return isYesterday ? localToUnixMs(localMidnightMs - DAY_MS + sinceMidnightMs, zoneAt) : todayAtMs;
}

/**
 * Returns midnight UTC of a date, and rejects dates that do not exist. `Date.UTC` alone would turn 30 February into a
 * day in March, and the user would get data from the wrong day.
 */
function utcMidnightMs(year: string, month: number, day: number, text: string): number {
  const date = new Date(Date.UTC(Number(year), month - 1, day));
  if (date.getUTCMonth() === month - 1 && date.getUTCDate() === day) return date.getTime();
  throw new AppError("bad-request", `there is no day ${text.slice(0, 10)}`, {
    hint: "Write year, month and day, as in 2026-03-01T12:00:00Z.",
  });
}

/**
 * Subtracts the zone's offset from a local time. With daylight saving, the offset depends on the result, so it is
 * looked up twice. For the hour that repeats when the clocks go back, either occurrence may be chosen.
 */
function localToUnixMs(localMs: number, zoneAt: (atMs: number) => number): number {
  const estimateMs = localMs - zoneAt(localMs);
  return localMs - zoneAt(estimateMs);
}
