/**
 * Formats numbers, durations and lists of names for people. Findings and the dashboard share these helpers, so that
 * both show a value in the same way.
 */

/** This is created on first use, because the first formatter of a process takes about 30 ms. */
let numbers: Intl.NumberFormat | undefined;

export function number(value: number): string {
  numbers ??= new Intl.NumberFormat("en-US");
  return numbers.format(value);
}

export function count(value: number, noun: string): string {
  return `${number(value)} ${noun}${value === 1 ? "" : "s"}`;
}

/** The name in a caller's credential, and the user and host that ran the command: `operator (root@bastion)`. */
export function whoText(by: string, where: string | undefined): string {
  return by.replace(/^patina:\/\/[^/]+\/client\/\w+\//, "") + (where === undefined ? "" : ` (${where})`);
}

export function duration(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  if (seconds < 100) return `${seconds} s`;
  if (seconds < 6000) return `${Math.round(seconds / 60)} min`;
  return seconds < 172_800 ? `${Math.round(seconds / 3600)} h` : `${Math.round(seconds / 86_400)} days`;
}

export function ago(ms: number | null | undefined): string {
  if (ms === null || ms === undefined) return "never";
  return ms < 1500 ? "just now" : `${duration(ms)} ago`;
}

/** Lists some names out of `total`, for example `a, b, and 7 more`. */
export function abbreviatedList(names: readonly string[], total: number): string {
  if (names.length === 0) return `${number(total)} of them`;
  return names.join(", ") + (total > names.length ? `, and ${number(total - names.length)} more` : "");
}

const NAMED_MAX = 5;

/** Lists the first few names, and counts the rest. */
export function shortList(names: readonly string[]): string {
  return abbreviatedList(names.slice(0, NAMED_MAX), names.length);
}

/** Says how far a backup is behind, which is how much would be lost if the cluster lost its disks now. */
export function backlogText(waitingMs: number): string {
  return waitingMs === 0 ? "up to date" : `${duration(Math.max(1000, waitingMs))} behind`;
}
