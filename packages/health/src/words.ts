/** Numbers and times as findings and the page write them. */

const NUMBERS = new Intl.NumberFormat("en-US");

export function number(value: number): string {
  return NUMBERS.format(value);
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

/** `a, b, and 7 more`. */
export function someOf(names: readonly string[], total: number): string {
  if (names.length === 0) return `${number(total)} of them`;
  return names.join(", ") + (total > names.length ? `, and ${number(total - names.length)} more` : "");
}

/** What the loss of a cluster would cost now. */
export function backlogText(waitingMs: number): string {
  return waitingMs === 0 ? "up to date" : `${duration(Math.max(1000, waitingMs))} behind`;
}
