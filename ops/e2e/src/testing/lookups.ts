/** Asks a host where an app runs, over HTTP and the DNS. */
import { Resolver } from "node:dns/promises";
import { DNS_DOMAIN, type Host } from "@patina/testkit";

export interface Listed {
  readonly result: "found" | "absent" | "unknown";
  readonly complete: boolean;
  readonly ageMs: number;
  readonly endpoints?: readonly { readonly id: string; readonly host: string }[];
}

/** Settings without the lists of all machines, so that an agent follows only the apps that it is asked for. */
export const NO_CATALOG = { consul: undefined, prometheus: undefined };

export async function listedAt({ client }: Host, app: string, route = "endpoints"): Promise<Listed> {
  return client.request<Listed>(`/v1/apps/${app}/${route}`, { accept: [404, 503] });
}

export async function idsAt(host: Host, app: string, route?: string): Promise<string[] | undefined> {
  return (await listedAt(host, app, route)).endpoints?.map(({ id }) => id).sort();
}

/** The addresses, or the code of the error. */
export async function addressesAt({ dns }: Host, name: string): Promise<string[] | string> {
  const resolver = new Resolver({ timeout: 5000, tries: 1 });
  resolver.setServers([dns]);
  return resolver.resolve4(`${name}.${DNS_DOMAIN}`).then(
    (addresses) => addresses.sort(),
    (thrown: unknown) => String((thrown as NodeJS.ErrnoException).code),
  );
}
