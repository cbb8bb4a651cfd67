/** The two releases that the suite compares. */
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { PROTOCOL, type ProtocolRange } from "@patina/gossip";
import { buildRelease, Cluster, hasRelease, placesOnLoopback } from "@patina/testkit";
import { type Figure, figure, type Goal } from "../../report.js";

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

/** Runs `use` with a secured region of real agents, and ends them. */
export async function withRegion<T>(
  { release, size, dir }: { readonly release: Release; readonly size: number; readonly dir: string },
  use: (cluster: Cluster, firstAddress: string) => Promise<T>,
): Promise<T> {
  const places = await placesOnLoopback(size);
  const cluster = await Cluster.create(places, size, mkdtempSync(join(dir, "region-")), { release: release.dir });
  try {
    await cluster.start();
    return await use(cluster, places.gossipOf(0));
  } finally {
    await Promise.all(cluster.members.map(async (member) => member.kill()));
  }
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
