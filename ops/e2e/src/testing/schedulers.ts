/** Acts as a user's scheduler: holds leases at a worker's agent, and writes its rows. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { authorizedFetch } from "@patina/api/client";
import { type Client, connect } from "@patina/client";
import type { Fleet, Host } from "@patina/testkit";

/** With a token of this fleet, or else as the operator. */
export function clientAt(host: Host, fleet?: Fleet, token?: string): Client<Record<string, object>> {
  if (fleet === undefined || token === undefined)
    return connect(host.api, { fetch: authorizedFetch, onRetry: () => undefined });
  return connect(host.api, { token, ca: readFileSync(join(fleet.authority(host.cluster), "ca.crt")) });
}

/** Renews it once, so that it expires. */
export async function renewLease({ client }: Host, name: string, body: object = {}): Promise<void> {
  await client.request(`/v1/registrars/${name}`, { method: "PUT", body });
}

export async function leasesOf(worker: Host, { client }: Host): Promise<Record<string, string>> {
  return (await client.request<{ registrars: Record<string, string> }>(`/v1/workers/${worker.name}`)).registrars;
}

export async function putMachines({ client, name, ip }: Host, ids: readonly string[], app = "web"): Promise<void> {
  const body = ids.map((id, n) => ({ id, app, worker: name, state: "started", address: `${ip}:${2000 + n}` }));
  await client.request("/v1/tables/machines/rows", { method: "PUT", body });
}
