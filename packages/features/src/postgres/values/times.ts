/**
 * Parses, formats and shifts times and intervals for the PostgreSQL listener. Calculations use microseconds since 1970,
 * while times in SQL are text such as `2026-03-01 10:00:30`. The time zone is always UTC, so every day has 24 hours.
 */
import { sqlStateError, unsupported } from "../refusals.ts";

export const SECOND = 1_000_000n;
export const DAY = 86_400n * SECOND;
/** The epoch of PostgreSQL's binary time formats. */
export const YEAR_2000 = 10_957n * DAY;

/** Matches `2026-03-01 10:00:30.5+01:00`. Everything after the date is optional. */
const TIME =
  /^(\d{4}-\d\d-\d\d)(?:[ T](\d\d?):(\d\d)(?::(\d\d)(\.\d+)?)?)? ?(?:Z|UTC|GMT|([-+])(\d\d?)(?::?(\d\d)(?::(\d\d))?)?)?$/i;
/** The bounds of the supported years, 1 to 9999. */
const FIRST = -719_162n * DAY;
const AFTER_LAST = 2_932_897n * DAY;

/** Each interval unit has a length either in months or in seconds, because months vary in length. */
const UNITS = [
  { spellings: /^(y|yrs?|years?)$/, months: 12, seconds: 0 },
  { spellings: /^(mons?|months?)$/, months: 1, seconds: 0 },
  { spellings: /^(w|weeks?)$/, months: 0, seconds: 604_800 },
  { spellings: /^(d|days?)$/, months: 0, seconds: 86_400 },
  { spellings: /^(h|hrs?|hours?)$/, months: 0, seconds: 3600 },
  { spellings: /^(m|mins?|minutes?)$/, months: 0, seconds: 60 },
  { spellings: /^(|s|secs?|seconds?)$/, months: 0, seconds: 1 },
  { spellings: /^(ms|milliseconds?)$/, months: 0, seconds: 1e-3 },
  { spellings: /^(us|microseconds?)$/, months: 0, seconds: 1e-6 },
];
/** Matches one part of an interval, with an optional sign: a clock time such as `02:30:00`, or a count and a unit. */
const INTERVAL_PART = /\s*([-+]?)(?:(\d+):([0-5]\d)(?::([0-5]\d(?:\.\d+)?))?|(\d+(?:\.\d+)?)\s*([a-z]+|$))/gy;

export function looksLikeTime(text: string): boolean {
  return TIME.test(text);
}

/** Parses a time. `usesZone` is false for `timestamp` and `date`, which ignore any offset in the text. */
export function microsOf(text: string, usesZone = true): bigint {
  const [, day, hour = 0, minute = 0, second = 0, fraction = 0, sign, ...zone] = TIME.exec(text.trim()) ?? [];
  if (day === undefined)
    throw unsupported(`the time "${text}"`, "Write it as 2026-03-01 10:00:30+00, or cast the column to text.");
  const midnight = new Date(`${day}T00:00:00Z`);
  const seconds = clockSeconds(hour, minute, second);
  // A date such as 30 February rolls over, which changes its day. 24:00:00 and a leap second are allowed.
  const isBadDate = midnight.getUTCDate() !== Number(day.slice(8));
  const isBadField = Number(minute) > 59 || Number(second) > 60;
  if (isBadDate || isBadField || seconds > 86_400) {
    throw sqlStateError("22008", `date/time field value out of range: "${text}"`, "Give a time that exists.");
  }
  const zoneSeconds = clockSeconds(zone[0], zone[1], zone[2]) * (sign === "-" ? -1 : 1);
  const unixSeconds = midnight.getTime() / 1000 + seconds - (usesZone ? zoneSeconds : 0);
  return BigInt(unixSeconds) * SECOND + BigInt(Math.round(Number(fraction) * 1e6));
}

function clockSeconds(hour: string | number = 0, minute: string | number = 0, second: string | number = 0): number {
  return Number(hour) * 3600 + Number(minute) * 60 + Number(second);
}

export function timeText(micros: bigint): string {
  if (micros < FIRST || micros >= AFTER_LAST)
    throw unsupported("a time outside the years 1 to 9999", "Check its unit.");
  // Count from `FIRST`, so that the fraction of a second is not negative for times before 1970.
  const rest = (micros - FIRST) % SECOND;
  const text = new Date(Number((micros - rest) / 1000n)).toISOString();
  return `${text.slice(0, 10)} ${text.slice(11, 19)}${fractionText(rest)}`;
}

function fractionText(micros: bigint): string {
  return micros === 0n ? "" : `.${String(micros).padStart(6, "0").replace(/0+$/, "")}`;
}

export function dayOf(time: string): Date {
  return new Date(`${time.slice(0, 10)}T00:00:00Z`);
}

/**
 * Adds months and microseconds to a time. The day is clamped, so a month after 31 January is the last day of February.
 */
export function addInterval(time: string, months: number, micros: bigint): string {
  const day = dayOf(time);
  const originalDayMs = day.getTime();
  const dayOfMonth = day.getUTCDate();
  // Day 0 of the following month is the last day of the target month.
  day.setUTCMonth(day.getUTCMonth() + months + 1, 0);
  day.setUTCDate(Math.min(dayOfMonth, day.getUTCDate()));
  if (Number.isNaN(day.getTime())) throw unsupported("a time outside the years 1 to 9999", "Check the interval.");
  return timeText(microsOf(time) + BigInt(day.getTime() - originalDayMs) * 1000n + micros);
}

export function intervalOf(given: string): { months: number; micros: bigint } {
  const text = given.trim().toLowerCase();
  const unreadable = (): Error => unsupported(`the interval "${given}"`, "Write it as '1 day 2 hours' or '02:30:00'.");
  let months = 0;
  let micros = 0;
  let parsedChars = 0;
  for (const [part, sign, hour, minute, second = 0, count, name = ""] of text.matchAll(INTERVAL_PART)) {
    // A clock time or a bare number has an empty unit name, which `UNITS` reads as seconds.
    const unit = UNITS.find(({ spellings }) => spellings.test(name));
    if (unit === undefined) throw unreadable();
    const amount = count === undefined ? clockSeconds(hour, minute, second) : Number(count);
    const signedAmount = sign === "-" ? -amount : amount;
    months += signedAmount * unit.months;
    micros += Math.round(signedAmount * unit.seconds * 1e6);
    parsedChars += part.length;
  }
  const isFullyParsed = parsedChars > 0 && parsedChars >= text.length;
  const isExact = Number.isSafeInteger(months) && Number.isSafeInteger(micros);
  if (!isFullyParsed || !isExact) throw unreadable();
  return { months, micros: BigInt(micros) };
}

/** Formats the difference of two times as PostgreSQL does, such as `2 days 03:00:00`. */
export function elapsedText(micros: bigint): string {
  const [days, rest] = [micros / DAY, (micros < 0n ? -micros : micros) % DAY];
  const clock = `${micros < 0n ? "-" : ""}${timeText(rest).slice(11)}`;
  if (days === 0n) return clock;
  return `${days} ${days === 1n ? "day" : "days"}${rest === 0n ? "" : ` ${clock}`}`;
}
