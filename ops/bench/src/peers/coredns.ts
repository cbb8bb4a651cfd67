/** CoreDNS for comparison: it serves a zone file on loopback and shuffles the records, without a cache or an upstream server. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { freePorts } from "@patina/security/testing";
import { DNS_DOMAIN, type Machine } from "@patina/testkit";
import type { Servers } from "./servers.ts";

export const COREDNS = "coredns";
const IP = "127.0.0.1";

/** Apps have the same names as in Patina. The server may not be listening yet when this returns. */
export async function startCoreDns(
  servers: Servers,
  dir: string,
  machines: readonly Pick<Machine, "app" | "address">[],
): Promise<{ readonly pid: number; readonly dns: string }> {
  const port = await freePorts();
  const head = [`$ORIGIN ${DNS_DOMAIN}.`, "@ 5 IN SOA ns admin 1 3600 600 86400 5"];
  const records = machines.map(({ app, address }) => `${app} 5 IN A ${address.split(":")[0]}`);
  writeFileSync(join(dir, "zone"), [...head, ...records, ""].join("\n"));
  writeFileSync(join(dir, "Corefile"), `${DNS_DOMAIN}:${port} {\nbind ${IP}\nfile zone\nloadbalance\n}\n`);
  const { pid } = servers.spawn(COREDNS, ["-conf", "Corefile"], dir);
  return { pid: must(pid, "a process of CoreDNS"), dns: `${IP}:${port}` };
}
