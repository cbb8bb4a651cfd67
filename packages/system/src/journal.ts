/**
 * Gives log lines a priority in systemd's journal, so that filters such as `journalctl -p warning` work. The journal
 * reads the priority from a prefix on each line of standard error, so the prefix is added only when the output really
 * goes there.
 */
import { fstatSync } from "node:fs";
import { hostSettings } from "./host-settings.ts";

/** The priorities of syslog. The journal removes such a prefix from the line. */
const PREFIXES = { critical: "<2>", error: "<3>", warning: "<4>", info: "<6>", debug: "<7>" } as const;
const STDERR = 2;

export type Priority = keyof typeof PREFIXES;

let isJournal: boolean | undefined;

/** Returns the text unchanged unless standard error is connected to the journal. */
export function withPriority(priority: Priority, text: string): string {
  isJournal ??= isStderrTheJournal();
  // The `m` flag is not used, because `^` would then also match after U+2028, which JSON may contain within a line.
  return isJournal ? text.replace(/(?<=^|\n)(?=[^\n])/g, PREFIXES[priority]) : text;
}

/**
 * A process inherits `JOURNAL_STREAM` even if its output is redirected, so compare its device and inode with stderr's.
 */
function isStderrTheJournal(): boolean {
  const { JOURNAL_STREAM: stream } = hostSettings();
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(STDERR, { bigint: true });
  return stream === `${dev}:${ino}`;
}
