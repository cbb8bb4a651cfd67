/** Waits until the agents of a new fleet know each other. */
import { untilJoined, untilNamed } from "../processes/agreement.ts";
import { until } from "../until.ts";
import { GLOBAL, type Host } from "./host.ts";

export async function untilAcquainted(hosts: readonly Host[]): Promise<void> {
  const clusters = Map.groupBy(hosts, ({ cluster }) => cluster);
  for (const members of clusters.values()) await untilJoined(members);
  for (const [cluster, members] of clusters) if (cluster !== GLOBAL) await untilNamed(members);
}

export async function untilRegionsKnown(routers: readonly Host[], workers: readonly Host[]): Promise<void> {
  for (const { name, client } of routers) {
    await until(`${name} knows all regions`, async () => {
      const known = await client.request<{ regions: { region: string }[] }>("/v1/regions");
      return workers.every(({ cluster }) => known.regions.some(({ region }) => region === cluster));
    });
  }
}
