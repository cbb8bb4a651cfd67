/** Reads a point in time as people type it. Every command and route that takes a time uses this. */
import { AppError } from "./app-error.js";
import { durationMs } from "./duration.js";

export interface TimeContext {
  readonly nowMs: number;
  /** How far the writer's time zone is ahead of UTC at a moment. An agent does not know its caller's, and leaves this out. */
  readonly zoneMsAt?: (atMs: number) => number;
}

export interface ReadTime {
  readonly atMs: number;
  /** Set if the text was an age, which a caller may leave to a host with a better clock. */
  readonly ageMs?: number;
}

export const TIME_FORMS = "`10 minutes ago`, `09:15`, `yesterday 23:40`, `2026-03-01 12:00 UTC`, or Unix seconds";

const DAY_MS = 86_400_000;
/** A larger age is no date any more. */
const AGE_MS_MAX = 100_000 * DAY_MS;
const UNIT_MS = new Map(
  Object.entries({ sec: 1000, second: 1000, min: 60_000, minute: 60_000, hr: 3_600_000, hour: 3_600_000 }).concat(
    Object.entries({ day: DAY_MS, week: 7 * DAY_MS }),
  ),
);
const DAY = /^(?:(\d{4})-(\d\d)-(\d\d)|(today|yesterday))(?:$|t| +)/;
const CLOCK = /^(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)? *(am|pm)? *(z|utc|gmt)?(?:([+-])(\d\d?)(?::?([0-5]\d))?)?$/;
/** As in a checkpoint's id. */
const COMPACT = /^(\d{4})(\d\d)(\d\d)t(\d\d)(\d\d)(\d\d)/;

/** Undefined for a text that is no time. Throws `bad-request` for a day that no calendar has, and if the time zone is unknown. */
export function readTime(typed: string, context: TimeContext): ReadTime | undefined {
  const text = typed.trim().toLowerCase();
  const ageMs = ageIn(text);
  if (ageMs !== undefined) return ageMs <= AGE_MS_MAX ? { atMs: Math.floor(context.nowMs - ageMs), ageMs } : undefined;
  if (/^@?\d{10}(\.\d+)?$/.test(text)) return { atMs: Math.round(Number(text.replace("@", "")) * 1000) };
  if (/^\d{13}$/.test(text)) return { atMs: Number(text) };
  const atMs = calendarTime(typed, text.replace(COMPACT, "$1-$2-$3t$4:$5:$6"), context);
  return atMs === undefined ? undefined : { atMs };
}

function ageIn(text: string): number | undefined {
  if (text === "now") return 0;
  const age = text.replace(/ +ago$/, "");
  const [, count = "", unit = ""] = /^(\d+(?:\.\d+)? *|an? +)([a-z]+?)s?$/.exec(age) ?? [];
  const unitMs = UNIT_MS.get(unit);
  return unitMs === undefined ? durationMs(age) : (count.startsWith("a") ? 1 : Number(count)) * unitMs;
}

function calendarTime(typed: string, text: string, { nowMs, zoneMsAt }: TimeContext): number | undefined {
  const [dayText = "", year, month, day, word] = DAY.exec(text) ?? [];
  const dateMs = year === undefined ? undefined : dayMs(year, Number(month), Number(day), dayText);
  if (dateMs !== undefined && text === dayText) return dateMs; // ISO 8601 readers take a bare date for UTC.
  const clock = clockIn(text.slice(dayText.length));
  if (clock === undefined) return undefined;
  const { ms, zoneMs } = clock;
  const zoneAt = zoneMs === undefined ? zoneMsAt : (): number => zoneMs;
  if (zoneAt === undefined) {
    throw new AppError("bad-request", `${typed} does not say its time zone`, {
      hint: "Write it with one: `2026-11-22T20:13:45Z` for UTC, or `…+01:00`.",
    });
  }
  // The zone's offset depends on the result, so it is looked up twice. Of an hour that comes twice, either may be taken.
  const on = (midnightMs: number): number => midnightMs + ms - zoneAt(midnightMs + ms - zoneAt(midnightMs + ms));
  if (dateMs !== undefined) return on(dateMs);
  const todayMs = Math.floor((nowMs + zoneAt(nowMs)) / DAY_MS) * DAY_MS;
  const isYesterday = word === undefined ? on(todayMs) > nowMs : word === "yesterday";
  return on(isYesterday ? todayMs - DAY_MS : todayMs);
}

/** `Date.UTC` takes 30 February for a day in March, which would select other data than was meant. */
function dayMs(year: string, month: number, day: number, text: string): number {
  const date = new Date(Date.UTC(Number(year), month - 1, day));
  if (date.getUTCMonth() === month - 1 && date.getUTCDate() === day) return date.getTime();
  throw new AppError("bad-request", `there is no day ${text.slice(0, 10)}`, {
    hint: "Write year, month and day, as in 2026-03-01T12:00:00Z.",
  });
}

/** The time since midnight, and the offset of the zone that the text names. */
function clockIn(text: string): { readonly ms: number; readonly zoneMs: number | undefined } | undefined {
  const found = CLOCK.exec(text);
  if (found === null) return undefined;
  const [, hour, minute, second = 0, fraction = "", half, utc, sign, zoneHours, zoneMinutes = 0] = found;
  const hours = half === undefined ? Number(hour) : (Number(hour) % 12) + (half === "pm" ? 12 : 0);
  const ms = ((hours * 60 + Number(minute)) * 60 + Number(second)) * 1000 + Number(fraction.padEnd(3, "0").slice(0, 3));
  const isReal =
    ms <= DAY_MS && Number(minute) < 60 && Number(second) < 60 && (half === undefined || Number(hour) <= 12);
  // No zone is more than 14 hours from UTC, so `19:33-19:40` is a span and no time.
  if (!isReal || Number(zoneHours ?? 0) > 14) return undefined;
  if (sign === undefined) return { ms, zoneMs: utc === undefined ? undefined : 0 };
  return { ms, zoneMs: (sign === "-" ? -1 : 1) * (Number(zoneHours) * 60 + Number(zoneMinutes)) * 60_000 };
}
