/**
 * Tracks the worker's address for the registrar. Rows contain the name or IP address that the worker's agent
 * advertises, and are updated when that changes. Health checks instead connect to IP addresses that this class finds in
 * the background. They therefore never wait for DNS, and also work behind a NAT that does not let a host reach its own
 * public address.
 */
import { EventEmitter } from "node:events";
import { isIP } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import type { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import { parseAddress } from "@patina/endpoints";
import { addressesOfName, everySecondsWithoutOverlap, isLoopback, OwnAddresses, sourceTowards } from "@patina/system";

const REFRESH_EVERY_SECONDS = 5;
/** At startup, and after the address changes, checks wait up to this long for the DNS lookup. */
const FIRST_LOOKUP_WITHIN_MS = 2000;
/** The most IP addresses of one name that a check tries. */
const ADDRESSES_MAX = 4;

export interface WorkerLocation {
  /** The name or IP address that is written to the worker's rows. */
  readonly host: string;
  /** The IP addresses to which `host` last resolved. Empty if it has never resolved. */
  readonly resolved: readonly string[];
  /**
   * The addresses of the worker's own network interface, if they differ from `resolved`. That happens behind NAT, or if
   * the worker's name resolves to loopback.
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
  async follow(stop: AbortSignal): Promise<void> {
    await this.#refresh();
    if (stop.aborted) return;
    const end = everySecondsWithoutOverlap(REFRESH_EVERY_SECONDS, async () => this.#refresh());
    stop.addEventListener("abort", end);
  }

  async #refresh(): Promise<void> {
    const host = await this.#fetchHostAndPeers();
    const isNewHost = host !== this.host;

    // `found` is empty if the DNS lookup fails or times out. A slow lookup goes on, and stores its own result later.
    const found = await Promise.race([this.#lookUp(host), delay(FIRST_LOOKUP_WITHIN_MS, [], { ref: false })]);
    // Without a result, keep the previous addresses, unless they are those of a name that is no longer advertised.
    const resolved = found.length > 0 || isNewHost ? found : this.resolved;

    // Behind NAT, `host` may resolve to 203.0.113.7 while the interface has 10.0.0.7, which checks then need as well.
    // They need no such address if `host` already leads straight to this computer.
    const inner = isLoopback(host) || (await areOnThisHost(resolved)) ? [] : await this.#ownAddresses.find();

    this.host = host;
    this.resolved = resolved;
    this.inner = inner.filter((ip) => !resolved.includes(ip));
    if (isNewHost) this.#events.emit("changed");
  }

  /**
   * Returns the worker's current host. If the agent does not respond, the host stays the same, and the `Registrar`
   * reports the outage.
   */
  async #fetchHostAndPeers(): Promise<string> {
    const answer = await this.#client.call(API.listMembers).catch(() => undefined);
    if (answer === undefined) return this.host;
    this.#peers = answer.members.map(({ address }) => address);
    return this.#isFixed ? this.host : (parseAddress(answer.self.address)?.host ?? this.host);
  }

  /**
   * Resolves a name, or returns an empty list while an earlier lookup is still hanging. A late result still updates
   * `resolved`.
   */
  async #lookUp(host: string): Promise<readonly string[]> {
    if (isIP(host) !== 0) return [host];
    if (this.#pendingLookups.has(host)) return [];
    this.#pendingLookups.add(host);
    const found = (await addressesOfName(host)).slice(0, ADDRESSES_MAX);
    this.#pendingLookups.delete(host);
    if (found.length > 0 && host === this.host) this.resolved = found;
    return found;
  }
}

/** Whether there are addresses, and all of them belong to this host's own interfaces, other than loopback. */
async function areOnThisHost(addresses: readonly string[]): Promise<boolean> {
  // An address belongs to this host if the kernel would use it as the source for reaching that same address.
  for (const ip of addresses) if (isLoopback(ip) || (await sourceTowards(ip)) !== ip) return false;
  return addresses.length > 0;
}
