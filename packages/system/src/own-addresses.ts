/**
 * Finds this host's own IP addresses from its network interfaces and routing table. Resolving the host name would not
 * work, because Debian, for example, maps it to 127.0.1.1.
 */
import { createSocket } from "node:dgram";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { isIPv4, isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { tryParseAddress, isLoopback } from "./address.ts";

/**
 * Only the first addresses are used. A host with containers has dozens of bridges, listed after its real interfaces.
 */
const ADDRESSES_MAX = 4;
/** How many peers' names are resolved in one search for a peer that has a route. */
const PEERS_MAX = 3;
/** How long a caller waits for that search. A slower search continues in the background, for the next caller. */
const SEARCH_WAIT_MS = 500;
const LINK_LOCAL = /^(fe[89ab].:|169\.254\.)/i;
/** The port does not affect the route, so any will do. */
const ANY_PORT = 9;

/** The addresses at which other networks may reach this host, IPv4 first. */
export function interfaceAddresses(): string[] {
  try {
    const interfaceEntries = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
    return ipv4First(
      interfaceEntries.flatMap(({ address, internal }) => (internal || LINK_LOCAL.test(address) ? [] : address)),
    );
  } catch {
    return []; // A sandbox may forbid listing the interfaces.
  }
}

/** The addresses of a name from this host's resolver, IPv4 first. Empty if the lookup fails. */
export async function addressesOfName(name: string): Promise<string[]> {
  const found = await lookup(name, { all: true }).catch(() => []);
  return ipv4First([...new Set(found.map(({ address }) => address))]);
}

/**
 * Returns the source address that this host would use to reach `ip`, or undefined if there is no route. Connecting a
 * UDP socket only consults the kernel, and sends nothing.
 */
export async function sourceTowards(ip: string): Promise<string | undefined> {
  const socket = createSocket(isIPv6(ip) ? "udp6" : "udp4");
  try {
    socket.connect(ANY_PORT, ip);
    await once(socket, "connect");
    return socket.address().address;
  } catch {
    return undefined;
  } finally {
    socket.close();
  }
}

/** Finds the address at which the other members of a cluster see this host. */
export class OwnAddresses {
  readonly #peers: () => readonly string[];
  /** One peer's resolved address. It is reused for as long as it has a route, so that a DNS outage has no effect. */
  #peerIp: string | undefined;
  /** The running search for a peer's address, which concurrent callers share. */
  #search: Promise<void> | undefined;

  /** `peers` gives the `HOST:PORT` of other members. */
  constructor(peers: () => readonly string[]) {
    this.#peers = peers;
  }

  /** Returns the source address of the route to a peer. If there is none, returns the first interfaces' addresses. */
  async find(): Promise<string[]> {
    const sourceBeforeSearch = await this.#towardsPeer();
    if (sourceBeforeSearch !== undefined) return [sourceBeforeSearch];
    this.#search ??= this.#searchPeer().finally(() => (this.#search = undefined));
    await Promise.race([this.#search, delay(SEARCH_WAIT_MS, undefined, { ref: false })]);
    const sourceAfterSearch = await this.#towardsPeer();
    return sourceAfterSearch === undefined ? interfaceAddresses().slice(0, ADDRESSES_MAX) : [sourceAfterSearch];
  }

  async #towardsPeer(): Promise<string | undefined> {
    return this.#peerIp === undefined ? undefined : sourceTowards(this.#peerIp);
  }

  /** Sets `#peerIp` to the first address of a peer that has a route and is not a loopback address. */
  async #searchPeer(): Promise<void> {
    const hosts = this.#peers().flatMap((peer) => tryParseAddress(peer)?.host ?? []);
    for (const host of hosts.slice(0, PEERS_MAX)) {
      for (const ip of await addressesOfName(host)) {
        if (isLoopback(ip) || (await sourceTowards(ip)) === undefined) continue;
        this.#peerIp = ip;
        return;
      }
    }
  }
}

function ipv4First(addresses: readonly string[]): string[] {
  return addresses.toSorted((a, b) => Number(isIPv4(b)) - Number(isIPv4(a)));
}
