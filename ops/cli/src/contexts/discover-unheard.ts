/**
 * The CLI learns a region's members by asking one agent, say `iad-1`. If `iad-1` has restarted from a restore during a
 * network partition, it may know the name and node id of `iad-2`, but not its address. This file finds such "unheard"
 * members by probing other addresses: those that the region has published, and those remembered from earlier commands.
 */
import { printable } from "@patina/base";
import { type FleetAgent, mapLimited } from "@patina/operator";
import { note } from "../output.ts";
import { type Cluster, nodeAt } from "./discover-cluster.ts";

/**
 * Adds each unheard member to `up` if some address responds with its node id, or to `down` if its remembered address
 * does not respond. If neither applies, the member is left out with a warning.
 */
export async function locateMissingMembers(
  cluster: Cluster,
  publishedApis: readonly string[],
  rememberedAgents: readonly FleetAgent[],
): Promise<Cluster> {
  if (cluster.unheard === undefined || cluster.unheard.size === 0) return cluster;
  const up = [...cluster.up];
  const down = [...cluster.down];
  const candidates = new Set([...publishedApis, ...rememberedAgents.map(({ api }) => api)]);
  for (const { api } of [...up, ...down]) candidates.delete(api);
  const nodeByApi = new Map(
    await mapLimited([...candidates], async (api) => [api, await nodeAt(api, cluster.name)] as const),
  );
  const hasFailedProbe = (api: string): boolean => candidates.has(api) && nodeByApi.get(api) === undefined;

  const namesNotFound: string[] = [];
  for (const [node, name] of cluster.unheard) {
    const respondingApi = [...candidates].find((api) => nodeByApi.get(api) === node);
    const unreachableAgent = rememberedAgents.find((it) => it.name === name && hasFailedProbe(it.api));
    if (respondingApi !== undefined) up.push({ name, api: respondingApi });
    else if (unreachableAgent !== undefined) down.push(unreachableAgent);
    else namesNotFound.push(name);
  }
  if (namesNotFound.length > 0) {
    const names = printable(namesNotFound.join(", "));
    note(
      `left out, since no address is known: ${names} of ${cluster.name}. To include them, list the agents in a file and pass it with --fleet.`,
    );
  }
  return { ...cluster, up: up.toSorted((a, b) => a.name.localeCompare(b.name)), down };
}
