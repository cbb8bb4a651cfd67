/**
 * Selects the machines that match the region (`?dc=`) and the tags (`?tag=`) of a Consul query, from the agent's
 * in-memory catalog. `?filter=` is applied later, when the response is formatted.
 *
 * The query also affects the health that is reported. Patina fails open: a machine whose worker is unreachable, or
 * whose row may be outdated, still gets traffic if no other machine can replace it. The catalog must therefore be told
 * which machines count as replacements for this client.
 */
import { hasTags, type MachineRow } from "@patina/endpoints";
import type { Catalog } from "@patina/view";
import type { Instance } from "./documents.ts";
import type { Query } from "./query.ts";

export function matchingMachines(catalog: Catalog, query: Query, apps: readonly string[]): Instance[] {
  const canReplace = replacementTest(query);
  return apps.flatMap((app) =>
    catalog
      .machines(app, catalog.isLocal(app) ? query.dc : scopeForJudgingHealth(query), canReplace)
      .filter(({ region }) => selectsRegion(query, region))
      .filter(({ row }) => hasTags(row, query.tags))
      .map((machine) => ({ ...machine, app, nodeHost: catalog.nodeHost(app, machine) })),
  );
}

const ALL_REGIONS = undefined;

/** Returns the region in which the catalog looks for a healthy replacement, or `ALL_REGIONS`. */
function scopeForJudgingHealth({ dc, tags }: Query): string | undefined {
  // A tag can move between regions. Suppose that iad's primary is unreachable, and fra has the new primary. If the
  // catalog looked only in iad, `?tag=primary&dc=iad` would fail open to the former primary.
  return tags.length > 0 ? ALL_REGIONS : dc;
}

const ANY_MACHINE = undefined;

/**
 * Returns a test of which machines can replace a machine whose row may be outdated. A replacement must match the query,
 * or the client would never receive it. With `?tag=primary`, a machine tagged `replica` is therefore no replacement.
 */
function replacementTest({ tags, filter }: Query): ((row: MachineRow) => boolean) | undefined {
  if (filter !== undefined) return () => false; // The filter might drop any replacement.
  if (tags.length > 0) return (row) => hasTags(row, tags);
  return ANY_MACHINE;
}

/** Whether `?dc=` and `?node-meta=` both allow this region. A node's only metadata key is `region`. */
export function selectsRegion({ dc, nodeMeta }: Query, region: string): boolean {
  return (dc ?? region) === region && nodeMeta.every((pair) => pair === `region:${region}`);
}
