/** The IP addresses of this host, from its interfaces and routes. Its name cannot tell them: Debian gives that the address 127.0.1.1. */
import { createSocket } from "node:dgram";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { isIPv4, isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { addressIn, isLoopback } from "./address.js";

/** A host with containers has dozens of bridges. They come after its real interfaces. */
const ADDRESSES_MAX = 4;
/** Peers whose names are looked up in one search for a route. */
const PEERS_MAX = 3;
/** A search that takes longer goes on in the background, and serves the next caller. */
const SEARCH_WAIT_MS = 500;
const LINK_LOCAL = /^(fe[89ab].:|169\.254\.)/i;
/** Any port has the same route. */
const ANY_PORT = 9;

/** The addresses at which other networks may reach this host, IPv4 first. */
export function interfaceAddresses(): string[] {
  try {
    const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
    return ipv4First(all.flatMap(({ address, internal }) => (internal || LINK_LOCAL.test(address) ? [] : address)));
  } catch {
    return []; // A sandbox may forbid the question.
  }
}

/** The addresses of a name from this host's resolver, IPv4 first. Empty if the lookup fails. */
export async function addressesOfName(name: string): Promise<string[]> {
  const found = await lookup(name, { all: true }).catch(() => []);
  return ipv4First([...new Set(found.map(({ address }) => address))]);
}

/** The address from which this host would send to `ip`; undefined without a route. Only the kernel is asked, and nothing is sent. */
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
  /** Is kept while it has a route, so that an outage of the resolver changes nothing. */
  #peerIp: string | undefined;
  #search: Promise<void> | undefined;

  /** `peers` gives the `HOST:PORT` of other members. */
  constructor(peers: () => readonly string[]) {
    this.#peers = peers;
  }

  /** The address on the route to a peer. Without a peer, those of the first interfaces. */
  async find(): Promise<string[]> {
    const known = await this.#towardsPeer();
    if (known !== undefined) return [known];
    this.#search ??= this.#searchPeer().finally(() => (this.#search = undefined));
    await Promise.race([this.#search, delay(SEARCH_WAIT_MS, undefined, { ref: false })]);
    const found = await this.#towardsPeer();
    return found === undefined ? interfaceAddresses().slice(0, ADDRESSES_MAX) : [found];
  }

  async #towardsPeer(): Promise<string | undefined> {
    return this.#peerIp === undefined ? undefined : sourceTowards(this.#peerIp);
  }

  async #searchPeer(): Promise<void> {
    const hosts = this.#peers().flatMap((peer) => addressIn(peer)?.host ?? []);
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
