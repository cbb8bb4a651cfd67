/** Judges a recovery by its rows. */
import { type Fleet, type Host, type Machine, until } from "@patina/testkit";
import { expect } from "vitest";

const WITHIN_MS = 60_000;

export async function machinesAt({ client }: Host): Promise<string[]> {
  return (await client.query("SELECT id, worker, address FROM machines")).rows.map((row) => row.join(" ")).sort();
}

export async function generationAt({ client }: Host): Promise<number> {
  return (await client.request<{ cluster: { generation: number } }>("/v1/digest")).cluster.generation;
}

/** Every agent of the region has exactly the rows of its machines. */
export async function expectRows(
  fleet: Fleet,
  region: string,
  machines: readonly Machine[] = fleet.machines.running(),
): Promise<void> {
  await fleet.untilEqual(region, WITHIN_MS);
  const rows = machines.flatMap(({ id, worker, address }) =>
    worker.cluster === region ? [`${id} ${worker.name} ${address}`] : [],
  );
  for (const host of fleet.hosts(region)) expect(await machinesAt(host), host.name).toEqual(rows.toSorted());
}

/** Waits until the agents have stored this host's data on their own, in its present generation. Returns that checkpoint. */
export async function untilCheckpointed(host: Host): Promise<string> {
  let latest: { id?: string; digest?: string; generation?: number } = {};
  const isStored = async (): Promise<boolean> => {
    latest = await host.client.request("/v1/checkpoints/latest", { accept: [404] });
    return latest.digest === (await host.digest()).digest && latest.generation === (await generationAt(host));
  };
  await until(`a checkpoint has the data of ${host.name}`, isStored, WITHIN_MS);
  return latest.id ?? "";
}
