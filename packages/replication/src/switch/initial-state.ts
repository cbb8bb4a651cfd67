/** Decides in which stage a process begins. A start that can read its store has normally applied any restore. */
import type { SwitchState } from "./protocol.ts";
import { blocked, type Restore, type Stage } from "./stages.ts";

export interface StartFacts<R> {
  readonly self: string;
  readonly generation: number;
  readonly hasPeers: boolean;
  /** Whether an earlier process has noted that it missed a restore. It may have been borrowing its peers' lists. */
  readonly isMarked: boolean;
  readonly hasReadStore: boolean;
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

function initialStage<R>({ hasPeers, isMarked, hasReadStore, withdrawn }: StartFacts<R>, nowMs: number): Stage<R> {
  if (withdrawn !== undefined) {
    const pending = { restore: withdrawn.restore, learnedMs: nowMs, leftBehindMs: undefined, failures: 0 };
    return blocked(pending, withdrawn.cause, nowMs, true);
  }
  // The first polls of the peers confirm that, or end it.
  const isLeftBehind = hasPeers && isMarked && !hasReadStore;
  return isLeftBehind ? { name: "asking", sinceMs: nowMs, cause: undefined, confirmedMs: nowMs } : { name: "current" };
}
