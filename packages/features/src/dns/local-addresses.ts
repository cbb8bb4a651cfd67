/**
 * Lists the addresses at which this host receives queries. Node omits interfaces without a carrier, such as a Docker
 * bridge without containers, although Linux still accepts packets for their addresses. Those come from `/proc`.
 */
import { SocketAddress } from "node:net";
import { networkInterfaces } from "node:os";
import { readAtMost } from "@patina/system";

/** Enough for over a thousand routes. Reading all routes of a BGP router would block the DNS thread. */
const KERNEL_TABLE_BYTES_MAX = 128 << 10;
/** Each address costs a socket, and kube-proxy can put thousands of them on an interface that is down. */
const IDLE_ADDRESSES_MAX = 256;

/** Lists the addresses under a wildcard, except link-local ones, which need a zone and which no resolver uses. */
export function addressesHere(wildcard: string): string[] {
  const isServed = (address: string): boolean =>
    !address.includes(":") || (wildcard === "::" && !address.startsWith("fe80:"));
  const active = new Set(Object.values(networkInterfaces()).flatMap((all = []) => all.map((it) => it.address)));
  const idle = [...new Set(kernelAddresses())].filter((it) => !active.has(it) && isServed(it));
  return [...[...active].filter(isServed), ...idle.slice(0, IDLE_ADDRESSES_MAX)];
}

function kernelAddresses(): string[] {
  // Each address is followed by one line for each of its routes.
  const ipv4 = kernelTable("fib_trie").match(/(?<=\|-- )[\d.]+(?=\n(?: +\/.*\n)*? +\/32 host LOCAL)/g) ?? [];
  const ipv6 = (kernelTable("if_inet6").match(/^[\da-f]{32}/gm) ?? []).map(
    (hex) => new SocketAddress({ address: hex.replaceAll(/.{4}(?!$)/g, "$&:"), family: "ipv6" }).address,
  );
  return [...ipv4, ...ipv6];
}

function kernelTable(name: string): string {
  try {
    return readAtMost(`/proc/net/${name}`, KERNEL_TABLE_BYTES_MAX).toString();
  } catch {
    return ""; // Only Linux has these files, and a sandbox may hide them.
  }
}
