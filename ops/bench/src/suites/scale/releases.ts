/** The two releases that the suite compares. */
import { buildRelease, type FleetOptions, hasRelease, NO_CHECKPOINTS } from "@patina/testkit";
import { type Figure, figure, type Goal } from "../../report.ts";
import { usersRegion } from "../../subjects/users-region.ts";

export interface Release {
  readonly name: string;
  /** Undefined for this checkout. */
  readonly dir: string | undefined;
}

/**
 * Version 0.4.0. The baseline stays fixed when a release is published. The goals allow for noise, so a moving baseline
 * would let every release lose that margin again. It runs on Node.js 20, so the ratios include the change of runtime.
 */
export const BASELINE = "00e4f0f2";

export const TODAY: Release = { name: "today", dir: undefined };

/** Today's, and the baseline if the repository has its history. */
export function releases(): Release[] {
  if (!hasRelease(BASELINE)) return [TODAY];
  return [TODAY, { name: BASELINE, dir: buildRelease(BASELINE) }];
}

export function regionOf({ dir }: Release, size: number): FleetOptions {
  return { ...usersRegion(size, NO_CHECKPOINTS), ...(dir === undefined ? {} : { release: dir }) };
}

/** The figure of each release, from values in the order of `releases`. Today's is compared with the other. */
export function besideRelease(
  name: string,
  unit: string,
  [today = [], earlier]: readonly (readonly number[])[],
  { better = "less", goal }: { readonly better?: "more" | "less"; readonly goal?: Goal } = {},
): Figure[] {
  if (earlier === undefined) return [figure({ name, unit, values: today })];
  const versus = { name: `the same, ${BASELINE}`, unit, values: earlier };
  return [figure({ name, unit, values: today }, { versus, better, ...(goal && { goal }) }), figure(versus)];
}
