/**
 * Selects the machines that match the region (`?dc=`) and the tags (`?tag=`) of a Consul query, from the agent's
 * in-memory catalog. `?filter=` is applied later, when the response is formatted.
 */
import { hasTags, type MachineRow } from "@patina/endpoints";
import type { Catalog } from "@patina/view";
import type { Instance } from "./documents.js";
import type { Query } from "./query.js";

export function matchingMachines(catalog: Catalog, query: Query, apps: readonly string[]): Instance[] {
  // Whether the catalog gives a machine traffic depends on the client's alternatives, which these two describe.
  const searchedRegion = regionToSearch(query);
  const canReplace = replacementTest(query);
  return apps.flatMap((app) =>
    catalog
      .machines(app, searchedRegion, canReplace)
      .filter(({ region }) => selectsRegion(query, region))
      .filter(({ row }) => hasTags(row, query.tags))
      .map((machine) => ({ ...machine, app, nodeHost: catalog.nodeHost(app, machine) })),
  );
}

const ALL_REGIONS = undefined;

/** If the catalog finds no healthy machine in the searched region, it falls back to unreachable machines. */
function regionToSearch({ dc, tags }: Query): string | undefined {
  // `?tag=primary&dc=iad` must not fall back to iad's unreachable former primary while fra has the new one.
  return tags.length > 0 ? ALL_REGIONS : dc;
}

const ANY_MACHINE = undefined;

/**
 * The catalog takes traffic from a machine whose row may be outdated, but only if another machine can replace it.
 * The client must actually receive that replacement: with `?tag=primary`, a machine tagged `replica` is of no use.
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
