/** The two releases that the suite compares. */
import { PROTOCOL, type ProtocolRange } from "@patina/gossip";
import { buildRelease, type FleetOptions, hasRelease, NO_CHECKPOINTS } from "@patina/testkit";
import { type Figure, figure, type Goal } from "../../report.js";
import { usersRegion } from "../../subjects/users-region.js";

export interface Release {
  readonly name: string;
  /** Undefined for this checkout. */
  readonly dir: string | undefined;
  readonly protocol: ProtocolRange;
}

export const TODAY: Release = { name: "today", dir: undefined, protocol: PROTOCOL };

/** Today's, and `b5eda3d` if the repository has its history. */
export function releases(): Release[] {
  if (!hasRelease("b5eda3d")) return [TODAY];
  return [TODAY, { name: "b5eda3d", dir: buildRelease("b5eda3d"), protocol: { oldest: 1, newest: 1 } }];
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
  const versus = { name: "the same, b5eda3d", unit, values: earlier };
  return [figure({ name, unit, values: today }, { versus, better, ...(goal && { goal }) }), figure(versus)];
}
