/** Decides in which stage a process begins. A start that can read its store has normally applied any restore. */
import type { SwitchState } from "./protocol.ts";
import { blocked, type Restore, type Stage } from "./stages.ts";

export interface StartFacts<R> {
  readonly self: string;
  readonly generation: number;
  /** A restore that the start has applied, and then had to withdraw. */
  readonly withdrawn: { readonly restore: R; readonly cause: string } | undefined;
}

export function initialSwitchState<R extends Restore>(start: StartFacts<R>, nowMs: number): SwitchState<R> {
  return {
    self: start.self,
    generation: start.generation,
    stage: initialStage(start, nowMs),
    build: undefined,
    lastBuildId: 0,
    heardMs: undefined,
    isLooking: false,
    lookAtMs: 0,
    failedLooks: 0,
    isMarked: false,
    switchedMs: undefined,
    isUnsettled: false,
    sightings: {},
    pollAtMs: {},
  };
}

function initialStage<R>({ withdrawn }: StartFacts<R>, nowMs: number): Stage<R> {
  if (withdrawn === undefined) return { name: "current" };
  const pending = { restore: withdrawn.restore, learnedMs: nowMs, leftBehindMs: undefined, failures: 0 };
  return blocked(pending, withdrawn.cause, nowMs, true);
}
