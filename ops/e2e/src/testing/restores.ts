/** Judges a recovery by its rows. */
import { readdirSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { PatinaClient } from "@patina/api/client";
import { type Fleet, type Host, type Machine, succeeds, until } from "@patina/testkit";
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

export async function checkpointAt({ name, client }: Host): Promise<void> {
  await until(
    `${name} takes a base`,
    async () => succeeds(client.request("/v1/checkpoints", { method: "POST" })),
    WITHIN_MS,
  );
}

/** The rows of the checkpoints that the host's last restore has refused, as text. */
export function salvageAt({ nodeDir }: Host): string {
  const names = readdirSync(nodeDir).filter((name) => /^salvage\.refused-.*\.ndjson$/.test(name));
  return names.map((name) => readFileSync(join(nodeDir, name), "utf8")).join("");
}

/** Asks a worker at its socket, since it may no longer accept the operator's certificate. */
export async function expectFinding({ role, client, socket }: Host, words: string): Promise<void> {
  const asked = role === "global" ? client : new PatinaClient(`unix:${socket}`);
  const readiness = async (): Promise<string> => JSON.stringify(await asked.request("/readyz", { accept: [503] }));
  await expect.poll(readiness, { timeout: WITHIN_MS, interval: 250 }).toContain(words);
}

/** Keeps the agent from reopening, although it runs on. Returns the function that repairs the host. */
export function hideCertificates({ tlsDir }: Host): () => void {
  renameSync(tlsDir, `${tlsDir}.away`);
  return () => renameSync(`${tlsDir}.away`, tlsDir);
}

/** Restarts the agent without the key of its store. Returns the function that repairs the host. */
export async function loseStore(host: Host): Promise<() => Promise<void>> {
  await host.restart({ "checkpoint.key_file": join(host.etc, "missing.json") });
  return async () => host.restart({ "checkpoint.key_file": undefined });
}
