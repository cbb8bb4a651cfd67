/**
 * Parses a time of day with an optional time zone, for `readTime`. The text is in lower case. Examples are `09:15`,
 * `9:15 pm`, `23:40:05.250z` and `12:00 utc+05:30`.
 */

export const DAY_MS = 86_400_000;
/** No zone is further from UTC, so `19:33-19:40` must be a time range, not a time with an offset. */
const ZONE_HOURS_MAX = 14;

/** `9:15`, `09:15:30` or `09:15:30.250`. */
const DIGITS = /(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d)(?:[.,](?<fraction>\d+))?)?/;
/** `+1`, `-0800` or `+05:30`. */
const OFFSET = /(?<sign>[+-])(?<zoneHours>\d\d?)(?::?(?<zoneMinutes>[0-5]\d))?/;
const TIME_OF_DAY = new RegExp(`^${DIGITS.source} *(?<amOrPm>am|pm)? *(?<utc>z|utc|gmt)?(?:${OFFSET.source})?$`);

/** The named groups of `TIME_OF_DAY`. */
type Groups = Readonly<Record<string, string | undefined>>;

interface TimeOfDay {
  readonly sinceMidnightMs: number;
  /** How far the time zone is ahead of UTC. Undefined if the text names no zone. */
  readonly zoneMs: number | undefined;
}

/** Returns undefined if the text is not a valid time of day. `24:00` is valid. */
export function parseTimeOfDay(text: string): TimeOfDay | undefined {
  const groups: Groups | undefined = TIME_OF_DAY.exec(text)?.groups;
  if (groups === undefined) return undefined;
  const { hour, minute, second = "0", fraction = "", amOrPm, zoneHours = "0" } = groups;
  if (Number(minute) >= 60 || Number(second) >= 60) return undefined;
  if (Number(zoneHours) > ZONE_HOURS_MAX) return undefined;

  let hours = Number(hour);
  if (amOrPm !== undefined) {
    if (hours > 12) return undefined;
    // 12 am is hour 0, and 12 pm is hour 12.
    hours = (hours % 12) + (amOrPm === "pm" ? 12 : 0);
  }
  const seconds = hours * 3600 + Number(minute) * 60 + Number(second);
  const milliseconds = Number(fraction.padEnd(3, "0").slice(0, 3));
  const sinceMidnightMs = seconds * 1000 + milliseconds;
  if (sinceMidnightMs > DAY_MS) return undefined;
  return { sinceMidnightMs, zoneMs: zoneOffsetMs(groups) };
}

function zoneOffsetMs({ utc, sign, zoneHours, zoneMinutes = "0" }: Groups): number | undefined {
  if (sign === undefined) return utc === undefined ? undefined : 0;
  const offsetMs = (Number(zoneHours) * 60 + Number(zoneMinutes)) * 60_000;
  return sign === "-" ? -offsetMs : offsetMs;
}
