/** The arguments that take a time. Each says what it has understood, since a wrong time zone would select other data. */
import { asAppError, type ReadTime, readTime, TIME_FORMS } from "@patina/base";
import { systemNow } from "@patina/system";
import { InvalidArgumentError } from "commander";
import { note } from "../output.js";
import { rewritePrintedTime } from "./printed-time.js";

export const TIME_HELP = "a time such as `10 minutes ago`, 14:32 or 2026-12-22T14:32Z";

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
    const context = { nowMs: systemNow().wallMs, zoneMsAt };
    return (
      readTime(text, context) ??
      readTime(rewritePrintedTime(text, Intl.DateTimeFormat().resolvedOptions().timeZone) ?? "", context)
    );
  } catch (thrown) {
    const { message, hint = "" } = asAppError(thrown);
    throw new InvalidArgumentError(`It cannot be meant: ${message}. ${hint}`);
  }
}
