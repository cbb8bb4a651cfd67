/**
 * Looks up a member's host name with the system's resolver, for `DnsCache`. The result has at most one address of each
 * IP version that the membership socket can send to.
 */
import { type LookupOneOptions, V4MAPPED } from "node:dns";
import { lookup as systemLookup } from "node:dns/promises";
import { sourceTowards } from "@patina/system";

/** The IP version of a socket. `both` means an IPv6 socket that listens at every address, including IPv4 addresses. */
export type Family = 4 | 6 | "both";

/**
 * Returns an empty list if the lookup fails. To membership, the host then looks like a member that does not respond.
 */
export async function lookUpAddresses(host: string, family: Family): Promise<string[]> {
  if (family === 4) return firstAddress(host, { family });
  if (family === 6) return firstAddress(host, { family, hints: V4MAPPED });
  const routed: string[] = [];
  // Each family is looked up separately, because a combined lookup may return only the name's first line in /etc/hosts.
  // Addresses to which this host has no route are left out.
  for (const ipVersion of [4, 6])
    for (const ip of await firstAddress(host, { family: ipVersion }))
      if ((await sourceTowards(ip)) !== undefined) routed.push(ip);
  return routed;
}

async function firstAddress(host: string, options: LookupOneOptions): Promise<string[]> {
  return systemLookup(host, options).then(
    ({ address }) => [address],
    () => [],
  );
}
