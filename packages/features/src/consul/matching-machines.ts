/**
 * Selects the machines that match the region (`?dc=`) and the tags (`?tag=`) of a Consul query, from the agent's
 * in-memory catalog. `?filter=` is applied later, when the response is formatted.
 */
import { hasTags, type MachineRow } from "@patina/endpoints";
import type { Catalog } from "@patina/view";
import type { Instance } from "./documents.js";
import type { Query } from "./query.js";

export function matchingMachines(catalog: Catalog, query: Query, apps: readonly string[]): Instance[] {
  // The catalog reports a doubtful machine as healthy if the client has no alternative. These two arguments tell it
  // what counts as an alternative. The filters below do the actual selecting.
  const healthScope = scopeForJudgingHealth(query);
  const canReplace = replacementTest(query);
  return apps.flatMap((app) =>
    catalog
      .machines(app, healthScope, canReplace)
      .filter(({ region }) => selectsRegion(query, region))
      .filter(({ row }) => hasTags(row, query.tags))
      .map((machine) => ({ ...machine, app, nodeHost: catalog.nodeHost(app, machine) })),
  );
}

const ALL_REGIONS = undefined;

/** Returns where to look for a healthy machine before falling back to unreachable ones: in one region, or in all. */
function scopeForJudgingHealth({ dc, tags }: Query): string | undefined {
  // `?tag=primary&dc=iad` must not fall back to iad's unreachable former primary while fra has the new one.
  return tags.length > 0 ? ALL_REGIONS : dc;
}

const ANY_MACHINE = undefined;

/**
 * Returns a test of whether a machine can take over the traffic of one whose row may be outdated. The client must
 * actually receive that replacement: with `?tag=primary`, a machine tagged `replica` is of no use.
 */
function replacementTest({ tags, filter }: Query): ((row: MachineRow) => boolean) | undefined {
  if (filter !== undefined) return () => false; // The filter might drop any replacement.
  if (tags.length > 0) return (row) => hasTags(row, tags);
  return ANY_MACHINE;
}

/** `?node-meta=` can select only a region, because `region` is a node's only metadata key. */
export function selectsRegion({ dc, nodeMeta }: Query, region: string): boolean {
  return (dc ?? region) === region && nodeMeta.every((pair) => pair === `region:${region}`);
}
