/**
 * Tracks the address of the worker (this host) for the registrar, which needs it in two forms:
 *
 * - Service rows contain `host`, the name or IP address that the worker's agent advertises or the operator chose.
 * - Health checks connect to the IP addresses in `resolved` and `inner`. These are refreshed in the background, so that
 *   a check never waits for DNS.
 */
import { EventEmitter } from "node:events";
import { isIP } from "node:net";
import { hostname } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import type { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import { parseAddress } from "@patina/endpoints";
import { addressesOfName, everySecondsWithoutOverlap, isLoopback, OwnAddresses, sourceTowards } from "@patina/system";

const REFRESH_EVERY_SECONDS = 5;
/** How long a refresh waits for its DNS lookup. */
const FIRST_LOOKUP_WITHIN_MS = 2000;
/** The most IP addresses of one name that a check tries. */
const ADDRESSES_MAX = 4;
const DEBIAN_HOSTNAME_ADDRESS = "127.0.1.1";

export interface WorkerLocation {
  /** The name or IP address that is written to the worker's rows. */
  readonly host: string;
  /** The IP addresses to which `host` last resolved. Empty if it has never resolved. */
  readonly resolved: readonly string[];
  /**
   * The addresses of the worker's own network interface that are not in `resolved`. Checks need them if a NAT does
   * not let the worker reach its own public address.
   */
  readonly inner: readonly string[];
}

export class WorkerAddress implements WorkerLocation {
  host: string;
  resolved: readonly string[] = [];
  inner: readonly string[] = [];
  readonly #client: PatinaClient;
  readonly #isFixed: boolean;
  readonly #events = new EventEmitter();
  /** Finds the addresses of the interface through which this host reaches the cluster's other members. */
  readonly #ownAddresses = new OwnAddresses(() => this.#peers);
  #peers: readonly string[] = [];
  /** The names whose DNS lookup is in progress. */
  readonly #pendingLookups = new Set<string>();

  /** `isFixed` means that the operator chose `host`, so it does not follow the agent's address. */
  constructor(client: PatinaClient, host: string, isFixed: boolean) {
    this.#client = client;
    this.host = host;
    this.#isFixed = isFixed;
  }

  onChanged(listener: () => void): void {
    this.#events.on("changed", listener);
  }

  /** Resolves after the first refresh, and keeps refreshing in the background until `stop`. */
  async startRefreshing(stop: AbortSignal): Promise<void> {
    await this.#refresh();
    if (stop.aborted) return;
    const end = everySecondsWithoutOverlap(REFRESH_EVERY_SECONDS, async () => this.#refresh());
    stop.addEventListener("abort", end);
  }

  async #refresh(): Promise<void> {
    const host = await this.#fetchHostAndPeers();
    const isNewHost = host !== this.host;

    // `found` is empty if the DNS lookup fails or times out.
    const found = await Promise.race([this.#lookUp(host), delay(FIRST_LOOKUP_WITHIN_MS, [], { ref: false })]);
    // If nothing was found, keep the previous addresses, unless they belong to a previous name.
    const resolved = found.length > 0 || isNewHost ? found : this.resolved;

    // Behind NAT, `host` may resolve to 203.0.113.7 while the network interface has 10.0.0.7. Find the interface's
    // addresses, unless `host` already leads straight to this worker.
    const inner = isLoopback(host) || (await areOnThisHost(resolved)) ? [] : await this.#ownAddresses.find();

    this.host = host;
    this.resolved = resolved;
    this.inner = inner.filter((ip) => !resolved.includes(ip));
    if (isNewHost) this.#events.emit("changed");
  }

  /**
   * Asks the agent for the cluster's members, stores their addresses in `#peers`, and returns the worker's current
   * host. Returns the previous host if the agent does not respond.
   */
  async #fetchHostAndPeers(): Promise<string> {
    const answer = await this.#client.call(API.listMembers).catch(() => undefined);
    if (answer === undefined) return this.host;
    this.#peers = answer.members.map(({ address }) => address);
    return this.#isFixed ? this.host : (parseAddress(answer.self.address)?.host ?? this.host);
  }

  /** Returns the IP addresses of `host`, or an empty list if an earlier lookup of the same name is still running. */
  async #lookUp(host: string): Promise<readonly string[]> {
    if (isIP(host) !== 0) return [host];
    if (this.#pendingLookups.has(host)) return [];
    this.#pendingLookups.add(host);
    const found = (await this.#addressesForCallers(host)).slice(0, ADDRESSES_MAX);
    this.#pendingLookups.delete(host);
    // `#refresh` may have stopped waiting for this lookup, so store the result here too.
    if (found.length > 0 && host === this.host) this.resolved = found;
    return found;
  }

  /**
   * Resolves `name` as other hosts would. /etc/hosts may map a host's own name to loopback, where a check could pass
   * although no caller can connect. Any other name on loopback is taken as intended, as in a fleet on one computer.
   */
  async #addressesForCallers(name: string): Promise<readonly string[]> {
    const found = await addressesOfName(name);
    const reachable = found.filter((ip) => !isLoopback(ip));
    if (reachable.length > 0 || found.length === 0) return reachable;
    const isOwnName = found.includes(DEBIAN_HOSTNAME_ADDRESS) || firstLabelOf(name) === firstLabelOf(hostname());
    const ofInterface = isOwnName && !isLoopback(name) ? await this.#ownAddresses.find() : [];
    return ofInterface.length > 0 ? ofInterface : found;
  }
}

function firstLabelOf(name: string): string {
  return name.toLowerCase().replace(/\..*/, "");
}

/** Whether there are addresses, and all of them belong to this host's own interfaces, other than loopback. */
async function areOnThisHost(addresses: readonly string[]): Promise<boolean> {
  // An address belongs to this host if the kernel would use it as the source for reaching that same address.
  for (const ip of addresses) if (isLoopback(ip) || (await sourceTowards(ip)) !== ip) return false;
  return addresses.length > 0;
}
