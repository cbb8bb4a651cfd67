/**
 * Evaluating and formatting a large app takes so long that polling clients could use all of an agent's time. The app's
 * snapshot is therefore "pinned": for a moment, it is served with its true age even if the app changes.
 */
import type { AppSnapshot } from "./app-snapshot.ts";
import { machineCount } from "./wire/parts.ts";

/** A pin lasts for `msEach` per machine. At 10,000 machines, that is a quarter of a second. */
const POLLED = { machinesMin: 1000, msEach: 0.025, msMax: 500 };

export interface Pin {
  readonly snapshot: AppSnapshot;
  readonly untilMs: number;
}

export function pinIfLarge(snapshot: AppSnapshot, nowMs: number): Pin | undefined {
  const machines = machineCount(snapshot.placement);
  if (machines < POLLED.machinesMin) return undefined;
  const pinMs = Math.min(POLLED.msMax, machines * POLLED.msEach);
  return { snapshot, untilMs: Math.min(snapshot.expiresAtMs, nowMs + pinMs) };
}
