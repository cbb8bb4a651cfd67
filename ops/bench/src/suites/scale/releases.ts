/** The two releases that the suite compares. */
import { buildRelease, type FleetOptions, hasRelease, LAST_RELEASE, NO_CHECKPOINTS } from "@patina/testkit";
import { type Figure, figure, type Goal } from "../../report.ts";
import { usersRegion } from "../../subjects/users-region.ts";

export interface Release {
  readonly name: string;
  /** Undefined for this checkout. */
  readonly dir: string | undefined;
}

export const TODAY: Release = { name: "today", dir: undefined };

/** Today's, and the last release if the repository has its history. */
export function releases(): Release[] {
  if (!hasRelease(LAST_RELEASE)) return [TODAY];
  return [TODAY, { name: LAST_RELEASE, dir: buildRelease(LAST_RELEASE) }];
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
  const versus = { name: `the same, ${LAST_RELEASE}`, unit, values: earlier };
  return [figure({ name, unit, values: today }, { versus, better, ...(goal && { goal }) }), figure(versus)];
}
