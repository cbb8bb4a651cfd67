/**
 * Generates a month of a fleet's instances, always the same. Its shape follows a published production trace (Alibaba
 * Cluster Trace Program, cluster-trace-gpu-v2025): a few large apps and a long tail, lives from minutes to weeks, and
 * apps that begin or end.
 */
import { Rng } from "../rng.ts";

export interface TracedInstance {
  readonly id: string;
  readonly app: string;
  /** All instances of its app, over the whole month. */
  readonly appSize: number;
  /** Seconds since the start of the trace. Undefined for an instance that ran before. */
  readonly createdSeconds: number | undefined;
  readonly startedSeconds: number | undefined;
  /** Undefined for an instance that outlasts the trace. */
  readonly endedSeconds: number | undefined;
}

const SEED = 2025;
const MONTH_SECONDS = 31 * 86_400;
const APPS = 156;
/** With these, the median app has about 30 instances, and all together 24,000. */
const SIZES = { largest: 2500, smallest: 3, exponent: 0.58 };
const SHARES = { newApps: 0.2, endingApps: 0.06, ranBefore: 0.35, outlasting: 0.35, queued: 0.3 };
const LIFE_SECONDS = { from: 60, to: 14 * 86_400 };
const QUEUED_SECONDS = { from: 1, to: 600 };

export function generateTrace(): TracedInstance[] {
  const rng = new Rng(SEED);
  return Array.from({ length: APPS }, (_, rank) => instancesOf(rank, rng)).flat();
}

function instancesOf(rank: number, rng: Rng): TracedInstance[] {
  const { largest, smallest, exponent } = SIZES;
  const appSize = Math.round(largest * (smallest / largest) ** ((rank / (APPS - 1)) ** exponent));
  const [isNew, isEnding] = [rng.chance(SHARES.newApps), rng.chance(SHARES.endingApps)];
  const firstSeconds = isNew ? rng.below(MONTH_SECONDS / 2) : 0;
  const lastSeconds = isEnding ? MONTH_SECONDS - rng.below(MONTH_SECONDS / 3) : MONTH_SECONDS;
  return Array.from({ length: appSize }, (_, at) => {
    const ranBefore = !isNew && rng.chance(SHARES.ranBefore);
    const createdSeconds = firstSeconds + rng.below(lastSeconds - firstSeconds - QUEUED_SECONDS.to);
    const startedSeconds = createdSeconds + (rng.chance(SHARES.queued) ? spanOf(QUEUED_SECONDS, rng) : 0);
    const outlasts = !isEnding && rng.chance(SHARES.outlasting);
    return {
      id: `instance_${rank}_${at}`,
      app: `app_${rank}`,
      appSize,
      createdSeconds: ranBefore ? undefined : createdSeconds,
      startedSeconds: ranBefore ? undefined : startedSeconds,
      endedSeconds: outlasts ? undefined : Math.min(lastSeconds, startedSeconds + spanOf(LIFE_SECONDS, rng)),
    };
  });
}

/** Each order of magnitude is equally likely. */
function spanOf({ from, to }: { readonly from: number; readonly to: number }, rng: Rng): number {
  return Math.round(from * (to / from) ** rng.float());
}
