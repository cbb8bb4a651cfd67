/** What all plans share. A plan is drawn before its run starts, so a run without some events has the others unchanged. */
import { setTimeout as delay } from "node:timers/promises";
import { seconds } from "@patina/testkit";

/** Events by their kind or their number. */
export interface Choice {
  readonly only: readonly string[];
  readonly without: readonly string[];
}

export interface Planned<Kind extends string = string> {
  readonly kind: Kind;
  /** Since the run or its episode began. */
  readonly afterMs: number;
  readonly lastsMs: number;
}

export interface Fault {
  /** What it hits. */
  readonly to: string;
  readonly begin: () => unknown;
  /** Without this, the fault is over once it has begun. */
  readonly end?: () => unknown;
}

export function chosen<Event extends { readonly number: number; readonly kind: string }>(
  events: readonly Event[],
  { only = [], without = [] }: Partial<Choice>,
): Event[] {
  const isIn = (names: readonly string[], { kind, number }: Event): boolean =>
    names.includes(kind) || names.includes(String(number));
  return events.filter((event) => (only.length === 0 || isIn(only, event)) && !isIn(without, event));
}

/** `prepare` chooses what the fault hits when its time has come, and may find nothing. */
export async function playFault(
  { kind, afterMs, lastsMs }: Planned,
  prepare: () => Fault | undefined,
  say: (line: string) => void,
): Promise<void> {
  await delay(afterMs);
  const fault = prepare();
  if (fault === undefined) return say(`${kind} finds nothing to hit`);
  say(`${kind} hits ${fault.to}${fault.end === undefined ? "" : ` for ${seconds(lastsMs)}`}`);
  await fault.begin();
  if (fault.end === undefined) return;
  await delay(lastsMs);
  await fault.end();
  say(`${kind} has ended`);
}
