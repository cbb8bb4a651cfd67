/**
 * Parses a point in time as people type it: a relative time such as `10 minutes ago`, a time of day, a date, or a Unix
 * timestamp. Every command and API route that takes a time uses this parser, so all accept the same forms.
 */
import { AppError } from "./app-error.js";
import { durationMs } from "./duration.js";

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

const DAY_MS = 86_400_000;
/** Relative times further back than this are not accepted as dates. */
const AGE_MS_MAX = 100_000 * DAY_MS;
const UNIT_MS = new Map(
  Object.entries({ sec: 1000, second: 1000, min: 60_000, minute: 60_000, hr: 3_600_000, hour: 3_600_000 }).concat(
    Object.entries({ day: DAY_MS, week: 7 * DAY_MS }),
  ),
);
const DAY = /^(?:(\d{4})-(\d\d)-(\d\d)|(today|yesterday))(?:$|t| +)/;
const CLOCK = /^(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)? *(am|pm)? *(z|utc|gmt)?(?:([+-])(\d\d?)(?::?([0-5]\d))?)?$/;
/** The compact form that checkpoint ids use, such as `20260301t120000`. */
const COMPACT = /^(\d{4})(\d\d)(\d\d)t(\d\d)(\d\d)(\d\d)/;

/**
 * Returns undefined if the text is not a time. Throws `bad-request` if the date does not exist, or if neither the text
 * nor the context gives a time zone.
 */
export function readTime(typed: string, context: TimeContext): ParsedTime | undefined {
  const text = typed.trim().toLowerCase();
  const ageMs = ageIn(text);
  if (ageMs !== undefined) return ageMs <= AGE_MS_MAX ? { atMs: Math.floor(context.nowMs - ageMs), ageMs } : undefined;
  // Ten digits are Unix seconds, and thirteen are Unix milliseconds.
  if (/^@?\d{10}(\.\d+)?$/.test(text)) return { atMs: Math.round(Number(text.replace("@", "")) * 1000) };
  if (/^\d{13}$/.test(text)) return { atMs: Number(text) };
  const atMs = calendarTime(typed, text.replace(COMPACT, "$1-$2-$3t$4:$5:$6"), context);
  return atMs === undefined ? undefined : { atMs };
}

/** Parses a relative time such as `now`, `an hour ago` or `1h30m` into milliseconds. */
function ageIn(text: string): number | undefined {
  if (text === "now") return 0;
  const age = text.replace(/ +ago$/, "");
  const [, count = "", unit = ""] = /^(\d+(?:\.\d+)? *|an? +)([a-z]+?)s?$/.exec(age) ?? [];
  const unitMs = UNIT_MS.get(unit);
  if (unitMs === undefined) return durationMs(age);
  const units = count.startsWith("a") ? 1 : Number(count);
  return units * unitMs;
}

/** Parses a date, a time of day, or both. `text` is the normalised input, and `typed` is the original for messages. */
function calendarTime(typed: string, text: string, { nowMs, zoneMsAt }: TimeContext): number | undefined {
  const [dayText = "", year, month, day, todayOrYesterday] = DAY.exec(text) ?? [];
  const dateMs = year === undefined ? undefined : dayMs(year, Number(month), Number(day), dayText);
  // A date without a time means midnight UTC, as in other ISO 8601 parsers.
  if (dateMs !== undefined && text === dayText) return dateMs;
  const clock = clockIn(text.slice(dayText.length));
  if (clock === undefined) return undefined;
  const { ms, zoneMs } = clock;
  // A time zone in the text takes precedence over the user's own.
  const zoneAt = zoneMs === undefined ? zoneMsAt : (): number => zoneMs;
  if (zoneAt === undefined) {
    throw new AppError("bad-request", `${typed} does not include a time zone`, {
      hint: "Add a time zone, as in `2026-11-22T20:13:45Z` for UTC, or `…+01:00`.",
    });
  }
  // With daylight saving, the zone's offset depends on the result, so it is looked up twice. For the hour that repeats
  // when the clocks go back, either occurrence may be chosen.
  const timeOnDay = (midnightMs: number): number => midnightMs + ms - zoneAt(midnightMs + ms - zoneAt(midnightMs + ms));
  if (dateMs !== undefined) return timeOnDay(dateMs);
  const todayMs = Math.floor((nowMs + zoneAt(nowMs)) / DAY_MS) * DAY_MS;
  // A time without a day means its most recent occurrence.
  const isYesterday = todayOrYesterday === undefined ? timeOnDay(todayMs) > nowMs : todayOrYesterday === "yesterday";
  return timeOnDay(isYesterday ? todayMs - DAY_MS : todayMs);
}

/**
 * Returns midnight UTC of a date, and rejects dates that do not exist. `Date.UTC` alone would turn 30 February into a
 * day in March, and the user would get data from the wrong day.
 */
function dayMs(year: string, month: number, day: number, text: string): number {
  const date = new Date(Date.UTC(Number(year), month - 1, day));
  if (date.getUTCMonth() === month - 1 && date.getUTCDate() === day) return date.getTime();
  throw new AppError("bad-request", `there is no day ${text.slice(0, 10)}`, {
    hint: "Write year, month and day, as in 2026-03-01T12:00:00Z.",
  });
}

/** Parses a time of day into the time since midnight, and the time zone's offset if the text has one. */
function clockIn(text: string): { readonly ms: number; readonly zoneMs: number | undefined } | undefined {
  const found = CLOCK.exec(text);
  if (found === null) return undefined;
  const [, hour, minute, second = 0, fraction = "", amOrPm, utc, sign, zoneHours, zoneMinutes = 0] = found;
  const hours = amOrPm === undefined ? Number(hour) : (Number(hour) % 12) + (amOrPm === "pm" ? 12 : 0);
  const ms = ((hours * 60 + Number(minute)) * 60 + Number(second)) * 1000 + Number(fraction.padEnd(3, "0").slice(0, 3));
  const isValidTime =
    ms <= DAY_MS && Number(minute) < 60 && Number(second) < 60 && (amOrPm === undefined || Number(hour) <= 12);
  // No zone is more than 14 hours from UTC, so `19:33-19:40` must be a time range, not a time with an offset.
  if (!isValidTime || Number(zoneHours ?? 0) > 14) return undefined;
  if (sign === undefined) return { ms, zoneMs: utc === undefined ? undefined : 0 };
  return { ms, zoneMs: (sign === "-" ? -1 : 1) * (Number(zoneHours) * 60 + Number(zoneMinutes)) * 60_000 };
}
