/** What an agent says about its region's workers and their machines. */
import type { Host } from "@patina/testkit";
import { expect } from "vitest";

export const SOON = { timeout: 60_000, interval: 250 };

/** Waits until this agent lists exactly these machines of the app `web` as passing. */
export async function expectPassing(at: Host, ids: readonly string[]): Promise<void> {
  const passing = async (): Promise<string[]> => {
    const { endpoints = [] } = await at.client.request<{ endpoints?: { id: string; health: string }[] }>(
      "/v1/apps/web/endpoints",
      { accept: [404, 503] },
    );
    return endpoints.flatMap(({ id, health }) => (health === "passing" ? id : [])).sort();
  };
  await expect.poll(passing, SOON).toEqual(ids.toSorted());
}

export async function machineIds({ client }: Host): Promise<string[]> {
  return (await client.query("SELECT id FROM machines ORDER BY id")).rows.map(([id]) => String(id));
}

/** Why the worker's machines get no traffic; null if they do. */
export async function outOf(worker: string, { client }: Host): Promise<string | null> {
  return (await client.request<{ out: string | null }>(`/v1/workers/${worker}`)).out;
}
