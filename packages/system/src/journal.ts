/** Gives lines on standard error a priority in systemd's journal, so that `journalctl -p warning` finds them. */
import { fstatSync } from "node:fs";
import { hostSettings } from "./host-settings.js";

/** The priorities of syslog. The journal removes such a prefix from the line. */
const PREFIXES = { critical: "<2>", error: "<3>", warning: "<4>", info: "<6>", debug: "<7>" } as const;
const STDERR = 2;

export type Priority = keyof typeof PREFIXES;

let isJournal: boolean | undefined;

/** Returns the text unchanged unless standard error is connected to the journal. */
export function withPriority(priority: Priority, text: string): string {
  isJournal ??= isStderrTheJournal();
  // The flag `m` would also match after U+2028, which JSON may contain in the middle of a line.
  return isJournal ? text.replace(/(?<=^|\n)(?=[^\n])/g, PREFIXES[priority]) : text;
}

/** A process inherits the variable even if its output was redirected, so the device and inode in it must match. */
function isStderrTheJournal(): boolean {
  const { JOURNAL_STREAM: stream } = hostSettings();
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(STDERR, { bigint: true });
  return stream === `${dev}:${ino}`;
}
