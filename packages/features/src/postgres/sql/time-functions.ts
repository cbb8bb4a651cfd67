/**
 * Implements PostgreSQL's operations on times. In SQL, a time is normalised UTC text such as `2026-03-01 10:00:30`,
 * and an interval is a number of microseconds.
 *
 * `functions.ts` registers each entry with SQLite as `patina_NAME`, and compiled PostgreSQL queries call it.
 * Every argument arrives as text, even a number. If any is NULL, the result is NULL without a call.
 */
import type { SqlValue } from "@patina/base";
import { unsupported } from "../refusals.ts";
import { formatTime, truncateTime } from "../values/calendar.ts";
import type { SqlType } from "../values/sql-types.ts";
import { fromText } from "../values/text-forms.ts";
import { microsOf, addInterval } from "../values/times.ts";

/** Times in this form are already normalised. */
const PLAIN_TIME = /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d$/;

export const TIME_FUNCTIONS: Readonly<Record<string, (...args: string[]) => SqlValue | boolean>> = {
  // Normalises a stored time to the type `date`, `timestamp` or `timestamptz`.
  time: (text, type) => (type !== "date" && PLAIN_TIME.test(text) ? text : fromText(text, type as SqlType)),
  shift: (time, months, micros) => addInterval(time, Number(months), BigInt(micros)),
  elapsed: (to, from) => microsOf(to) - microsOf(from),
  date_trunc: (field, time) => truncateTime(field.toLowerCase(), time),
  to_char: (time, format) => (format === "" ? null : formatTime(time, format)),
  // Implements AT TIME ZONE. Only UTC is supported, which leaves the time unchanged.
  in_utc: (zone, time) => {
    if (/^(etc\/)?(utc|gmt)$/i.test(zone)) return time;
    throw unsupported(`the time zone ${zone}`, "Use UTC, and convert times in the client.");
  },
};
