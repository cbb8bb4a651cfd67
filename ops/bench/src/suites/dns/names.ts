/** The names that the cases ask for. Each server has answered them before a measurement begins. */
import { Resolver } from "node:dns/promises";
import { DNS_DOMAIN, succeeds, until } from "@patina/testkit";
import type { Questions } from "../../load/steady-questions.ts";
import { askedApps } from "../busy/cases.ts";

export type KnownNames = Questions["dns"];

/** Waits until the server has returned an address for each app. */
export async function askOnce(address: string, apps = askedApps, domain = DNS_DOMAIN): Promise<KnownNames> {
  const [resolver, names] = [new Resolver({ tries: 1 }), apps.map((app) => `${app}.${domain}`)];
  resolver.setServers([address]);
  for (const name of names) await until(`${address} resolves ${name}`, async () => succeeds(resolver.resolve4(name)));
  return { address, names };
}
