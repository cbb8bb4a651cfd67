/**
 * Parses the options that take a time, such as `--since` and `--to`. Users can type an age, a local time, or a time
 * pasted from another program. Unless the input is already in UTC, the parser prints how it was interpreted, because a
 * wrong time zone would silently select the wrong data.
 */
import { asAppError, type ParsedTime, readTime, TIME_FORMS } from "@patina/base";
import { systemNow } from "@patina/system";
import { InvalidArgumentError } from "commander";
import { note } from "../output.ts";
import { rewritePrintedTime } from "./printed-time.ts";

export const TIME_HELP = "a time such as `10 minutes ago`, 14:32 or 2026-12-22T14:32Z";

const HALF_DAY_MS = 12 * 3_600_000;
/** A time without a date, such as `14:32`. */
const CLOCK_TIME = /^\d\d?:/;
/** Such as `2026-12-22T14:32Z`. */
const IN_UTC = /^\d{4}-\d\d-\d\dT[\d:.]+Z$/;

export function parseTimeToMs(text: string): number {
  const time = parseAndEcho(text);
  if (time === undefined) throw new InvalidArgumentError(`It must be a time such as ${TIME_FORMS}.`);
  return time.atMs;
}

/**
 * Parses a checkpoint selector. A time becomes an absolute UTC time, so that "10 minutes ago" does not drift while the
 * command runs. Any other text, such as an id or `latest`, is returned unchanged.
 */
export function checkpointArgument(text: string): string {
  if (CLOCK_TIME.test(text)) rejectLaterToday(text);
  const time = parseAndEcho(text);
  return time === undefined ? text : new Date(time.atMs).toISOString();
}

/**
 * A clock time that is still ahead today would be read as yesterday. A user who types 15:00 at 14:10 probably means
 * another time zone, and must not get a checkpoint that is almost a day old. A time that is at least 12 hours
 * ahead, such as 23:50 typed at 00:10, is accepted as yesterday's.
 */
function rejectLaterToday(text: string): void {
  const today = parseTime(`today ${text}`);
  if (today === undefined) return;
  const aheadMs = today.atMs - systemNow().wallMs;
  if (aheadMs > 0 && aheadMs < HALF_DAY_MS)
    throw new InvalidArgumentError(
      `That time is still in the future today. Write "yesterday ${text}", or add its time zone.`,
    );
}

/**
 * Parses a time for a request to an agent. An age stays relative, so that the agent's clock applies. Unrecognised text
 * is passed on for the agent to validate.
 */
export function parseTimeForApi(text: string): string {
  const time = parseAndEcho(text);
  if (time === undefined) return text;
  return time.ageMs === undefined ? new Date(time.atMs).toISOString() : `${time.ageMs}ms`;
}

function parseAndEcho(text: string): ParsedTime | undefined {
  const time = parseTime(text);
  if (time !== undefined && !IN_UTC.test(text)) note(`"${text}" is ${new Date(time.atMs).toISOString()}`);
  return time;
}

function parseTime(text: string): ParsedTime | undefined {
  try {
    const zoneMsAt = (atMs: number): number => -new Date(atMs).getTimezoneOffset() * 60_000;
    const context = { nowMs: systemNow().wallMs, zoneMsAt };
    const time = readTime(text, context);
    if (time !== undefined) return time;
    // The text may have been pasted from another program, so try to convert it to one of Patina's forms.
    const localZone = Intl.DateTimeFormat().resolvedOptions().timeZone;
    return readTime(rewritePrintedTime(text, localZone) ?? "", context);
  } catch (thrown) {
    const { message, hint = "" } = asAppError(thrown);
    throw new InvalidArgumentError(`It is not a valid time: ${message}. ${hint}`);
  }
}
