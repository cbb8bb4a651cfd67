/** The arguments that take a time. Each says what it has understood, since a wrong time zone would select other data. */
import { asAppError, type ReadTime, readTime, TIME_FORMS } from "@patina/base";
import { systemNow } from "@patina/system";
import { InvalidArgumentError } from "commander";
import { note } from "../output.js";

export const TIME_HELP = "a time such as `10 minutes ago`, 14:32 or 2026-12-22T14:32Z";

const MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
const HALF_DAY_MS = 12 * 3_600_000;
const IN_UTC = /^\d{4}-\d\d-\d\dT[\d:.]+Z$/;

/** Unix milliseconds. */
export function timeArgument(text: string): number {
  const time = understood(text);
  if (time === undefined) throw new InvalidArgumentError(`It is a time such as ${TIME_FORMS}.`);
  return time.atMs;
}

/** A time in UTC, so that a command means one moment however long it runs. An id or `latest` is returned as it is. */
export function checkpointArgument(text: string): string {
  const aheadMs = /^\d\d?:/.test(text) ? (read(`today ${text}`)?.atMs ?? 0) - systemNow().wallMs : 0;
  // A time of another zone that is ahead would otherwise go back almost a day.
  if (aheadMs > 0 && aheadMs < HALF_DAY_MS)
    throw new InvalidArgumentError(`It has not come yet today. Write "yesterday ${text}", or add its time zone.`);
  const time = understood(text);
  return time === undefined ? text : new Date(time.atMs).toISOString();
}

/** For an agent, whose clock decides what an age means, and which judges a text that is no time. */
export function timeParameter(text: string): string {
  const time = understood(text);
  if (time === undefined) return text;
  return time.ageMs === undefined ? new Date(time.atMs).toISOString() : `${time.ageMs}ms`;
}

function understood(text: string): ReadTime | undefined {
  const time = read(text);
  if (time !== undefined && !IN_UTC.test(text)) note(`"${text}" is ${new Date(time.atMs).toISOString()}`);
  return time;
}

function read(text: string): ReadTime | undefined {
  try {
    const zoneMsAt = (atMs: number): number => -new Date(atMs).getTimezoneOffset() * 60_000;
    return readTime(text, { nowMs: systemNow().wallMs, zoneMsAt }) ?? printedByProgram(text);
  } catch (thrown) {
    const { message, hint = "" } = asAppError(thrown);
    throw new InvalidArgumentError(`It cannot be meant: ${message}. ${hint}`);
  }
}

/**
 * Such as the output of `date`, or an HTTP header. JavaScript finds a date in nearly any text, so this takes only those that have one meaning:
 * no day and month as numbers before the year, and no zone such as CST, which is in China and in America.
 */
function printedByProgram(text: string): ReadTime | undefined {
  const words: string[] = text.toLowerCase().match(/[a-z]+/g) ?? [];
  const month = MONTHS.findIndex((name) => words.some((word) => word.startsWith(name)));
  const hasYear = /\b\d{4}\b/.test(text);
  const isPlain = /^\d{4}\/\d\d?\/\d\d?\b/.test(text) || (month >= 0 && hasYear && !words.includes("cst"));
  const atMs = isPlain ? Date.parse(text) : NaN;
  if (Number.isNaN(atMs)) return undefined;
  // JavaScript takes 31 November for 1 December.
  const day = /(?:^|\s)(\d\d?)(?=[\s,])/.exec(text)?.[1] ?? "1";
  const isReal =
    month < 0 || new Date(Date.UTC(new Date(atMs).getUTCFullYear(), month, Number(day))).getUTCMonth() === month;
  return isReal ? { atMs } : undefined;
}
