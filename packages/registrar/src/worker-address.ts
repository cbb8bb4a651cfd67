/**
 * Where a worker is. Its rows have the name or address that other hosts use, which follows its agent. Its checks dial IP addresses that are
 * found in the background, so that they wait for no resolver and need no way back through NAT.
 */
import { EventEmitter } from "node:events";
import { isIP } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import type { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import { parseAddress } from "@patina/endpoints";
import { addressesOfName, everySecondsAlone, isLoopback, OwnAddresses, sourceTowards } from "@patina/system";

const LOOK_EVERY_SECONDS = 5;
/** At a start, and after a change of the address, checks wait so long for the resolver. */
const FIRST_LOOKUP_WITHIN_MS = 2000;
/** A check dials no more of a name's addresses. */
const ADDRESSES_MAX = 4;

export interface WorkerPlace {
  /** The name or address in its rows. */
  readonly host: string;
  /** The IP addresses that `host` last had. Empty if it has had none. */
  readonly resolved: readonly string[];
  /** The address of its interface, unless `resolved` has only such: behind NAT, or where its name leads to loopback. */
  readonly inner: readonly string[];
}

export class WorkerAddress implements WorkerPlace {
  host: string;
  resolved: readonly string[] = [];
  inner: readonly string[] = [];
  readonly #client: PatinaClient;
  readonly #isFixed: boolean;
  readonly #events = new EventEmitter();
  readonly #own = new OwnAddresses(() => this.#peers);
  #peers: readonly string[] = [];
  /** The names that the resolver is being asked for. */
  readonly #asked = new Set<string>();

  /** A host that `isFixed` was named by the operator, and does not follow the agent. */
  constructor(client: PatinaClient, host: string, isFixed: boolean) {
    this.#client = client;
    this.host = host;
    this.#isFixed = isFixed;
  }

  onChanged(listener: () => void): void {
    this.#events.on("changed", listener);
  }

  /** Resolves after the first look, and keeps looking until `stop`. */
  async follow(stop: AbortSignal): Promise<void> {
    await this.#look();
    if (stop.aborted) return;
    const end = everySecondsAlone(LOOK_EVERY_SECONDS, async () => this.#look());
    stop.addEventListener("abort", end);
  }

  async #look(): Promise<void> {
    const host = await this.#askAgent();
    const isChanged = host !== this.host;
    const found = await Promise.race([this.#lookUp(host), delay(FIRST_LOOKUP_WITHIN_MS, [], { ref: false })]);
    const resolved = found.length > 0 || isChanged ? found : this.resolved;
    const inner = isLoopback(host) || (await areOwn(resolved)) ? [] : await this.#own.find();
    [this.host, this.resolved, this.inner] = [host, resolved, inner.filter((ip) => !resolved.includes(ip))];
    if (isChanged) this.#events.emit("changed");
  }

  /** Returns the worker's present host. The registrars report an agent that does not answer. */
  async #askAgent(): Promise<string> {
    const answer = await this.#client.call(API.listMembers).catch(() => undefined);
    if (answer === undefined) return this.host;
    this.#peers = answer.members.map(({ address }) => address);
    return this.#isFixed ? this.host : (parseAddress(answer.self.address)?.host ?? this.host);
  }

  /** Empty while an earlier lookup hangs. A late answer still counts. */
  async #lookUp(host: string): Promise<readonly string[]> {
    if (isIP(host) !== 0) return [host];
    if (this.#asked.has(host)) return [];
    this.#asked.add(host);
    const found = (await addressesOfName(host)).slice(0, ADDRESSES_MAX);
    this.#asked.delete(host);
    if (found.length > 0 && host === this.host) this.resolved = found;
    return found;
  }
}

async function areOwn(addresses: readonly string[]): Promise<boolean> {
  for (const ip of addresses) if (isLoopback(ip) || (await sourceTowards(ip)) !== ip) return false;
  return addresses.length > 0;
}
