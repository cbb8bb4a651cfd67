/** The records of one name. Each type is encoded when it is first asked for, and again only if a host name gets other addresses. */
import { isIP } from "node:net";
import type { Endpoint } from "@patina/endpoints";
import type { HostNames } from "../host-names.js";
import { Rotation } from "./selection.js";
import { FULL_SRV_WEIGHT, type Weighted } from "./weights.js";
import { addressType, type Bytes, encodeAddress, encodeName, QUESTION_NAME, record, TYPE, u16 } from "./wire.js";
import type { Zone } from "./zone.js";

export interface RegionTargets {
  readonly machines: readonly (Pick<Endpoint, "host" | "port"> & Weighted)[];
  /** Set if the regions share the traffic. Otherwise a region's place in the list is the priority of its SRV records. */
  readonly seats?: number;
}

/** By region, the nearest first. */
export type Places = readonly RegionTargets[];

export interface AddressSet {
  readonly byRegion: readonly Rotation<Bytes>[];
  /** By region, if several share the traffic. A region without such an address has none. */
  readonly seats: readonly number[] | undefined;
  readonly count: number;
}

export interface Service extends Weighted {
  /** `HOST PORT`. */
  readonly key: string;
  readonly priority: number;
  readonly record: Bytes;
  readonly host: string;
  /** The target's address records, without their owner. */
  readonly addresses: readonly Bytes[];
}

export interface ServiceSet {
  /** No other set has it. */
  readonly id: number;
  readonly byRegion: readonly (readonly Service[])[];
  /** As in an `AddressSet`. */
  readonly seats: readonly number[] | undefined;
  /** Some region has machines of different weights. */
  readonly isWeighted: boolean;
  readonly count: number;
}

/** Owner, type, class, time to live, length, priority, weight and port precede it. */
export const SRV_TARGET_AT = 18;
const SRV_WEIGHT_AT = 14;
/** How often a name that is asked for makes sure that its host names are looked up again when they are due. */
const HOSTS_CHECK_EVERY_MS = 1000;

let lastSetId = 0;

export class Records {
  readonly #app: string;
  readonly #places: Places;
  readonly #zone: Zone;
  readonly #hosts: HostNames;
  /** The host names, with the addresses that the records have. Undefined for an app without any. */
  readonly #named: Map<string, readonly Bytes[]> | undefined;
  #hostsEdition = -1;
  #hostsCheckMs = -Infinity;
  #lookingUp: Promise<unknown> | undefined;
  #addresses: Partial<Record<"v4" | "v6" | "both", AddressSet>> = {};
  #services: ServiceSet | undefined;

  constructor(app: string, places: Places, zone: Zone, hosts: HostNames) {
    this.#app = app;
    this.#places = places;
    this.#zone = zone;
    this.#hosts = hosts;
    const names = places.flatMap(({ machines }) => machines.flatMap(({ host }) => (isIP(host) === 0 ? [host] : [])));
    if (names.length === 0) return;
    this.#named = new Map(names.map((name) => [name, hosts.addressesOf(name, app)]));
    this.#lookingUp = hosts.firstLookups(names)?.then(() => (this.#lookingUp = undefined));
  }

  /** Set while some host names are new. An answer that did not wait would lack their machines. */
  get lookingUp(): Promise<unknown> | undefined {
    return this.#lookingUp;
  }

  /** Whether there are machines, but none has an address at the moment. */
  get isUnresolved(): boolean {
    return this.#named !== undefined && this.addresses(TYPE.ANY).count === 0;
  }

  /** Takes over what lookups have found. */
  refresh(clock: () => number): void {
    if (this.#named === undefined) return;
    const nowMs = clock();
    if (this.#hostsEdition === this.#hosts.edition && nowMs < this.#hostsCheckMs) return;
    this.#hostsEdition = this.#hosts.edition;
    this.#hostsCheckMs = nowMs + HOSTS_CHECK_EVERY_MS;
    for (const [name, before] of this.#named) {
      const addresses = this.#hosts.addressesOf(name, this.#app);
      if (addresses === before) continue;
      this.#named.set(name, addresses);
      this.#addresses = {};
      this.#services = undefined;
    }
  }

  /** For A, AAAA or ANY. Only records of that type count, each once: others must not take up places in the answer. */
  addresses(type: number): AddressSet {
    if (type === TYPE.A) return (this.#addresses.v4 ??= this.#encodeAddresses(type));
    if (type === TYPE.AAAA) return (this.#addresses.v6 ??= this.#encodeAddresses(type));
    return (this.#addresses.both ??= this.#encodeAddresses(type));
  }

  /** An endpoint without a port has no SRV record. */
  services(): ServiceSet {
    if (this.#services !== undefined) return this.#services;
    const isNew = firstTimes();
    const byRegion = this.#places.map(({ machines, seats }, place) =>
      machines.flatMap(({ host, port = 0, weight }) => {
        const isListed = port > 0 && isNew(`${host} ${port}`);
        const service = isListed ? this.#serviceOf(host, port, seats === undefined ? place : 0) : undefined;
        return service === undefined ? [] : [{ ...service, weight }];
      }),
    );
    const isWeighted = byRegion.some((services) => services.some(({ weight }) => weight !== services[0]?.weight));
    const seats = this.#seatsOf(byRegion);
    return (this.#services = { id: ++lastSetId, byRegion, seats, isWeighted, count: byRegion.flat().length });
  }

  #seatsOf(byRegion: readonly (readonly unknown[])[]): number[] | undefined {
    if (this.#places.length < 2 || this.#places[0]?.seats === undefined) return undefined;
    return this.#places.map(({ seats = 0 }, at) => (byRegion[at]?.length === 0 ? 0 : seats));
  }

  #encodeAddresses(type: number): AddressSet {
    const isNew = firstTimes();
    const byRegion = this.#places.map(({ machines }) =>
      machines
        .flatMap(({ host }) => this.#addressesOf(host))
        .filter((address) => (type === TYPE.ANY || type === addressType(address)) && isNew(address))
        .map((address) => record(QUESTION_NAME, addressType(address), this.#zone.config.ttlSeconds, address)),
    );
    return {
      byRegion: byRegion.map((records) => new Rotation(records)),
      seats: this.#seatsOf(byRegion),
      count: byRegion.flat().length,
    };
  }

  #serviceOf(host: string, port: number, priority: number): Omit<Service, "weight"> | undefined {
    const { ttlSeconds } = this.#zone.config;
    const target = this.#named?.has(host) === true ? encodeName(host) : this.#zone.nameOfAddress(encodeAddress(host));
    if (target === undefined) return undefined;
    return {
      key: `${host} ${port}`,
      priority,
      // The target must not be compressed (RFC 2782).
      record: record(QUESTION_NAME, TYPE.SRV, ttlSeconds, u16(priority) + u16(FULL_SRV_WEIGHT) + u16(port) + target),
      host,
      addresses: this.#addressesOf(host).map((address) => record("", addressType(address), ttlSeconds, address)),
    };
  }

  #addressesOf(host: string): readonly Bytes[] {
    return this.#named?.get(host) ?? [encodeAddress(host)];
  }
}

/** The service with this weight in its record. */
export function withSrvWeight(service: Service, weight: number): Service {
  const { record: plain } = service;
  return { ...service, record: plain.slice(0, SRV_WEIGHT_AT) + u16(weight) + plain.slice(SRV_WEIGHT_AT + 2) };
}

/** Returns a test that each text passes once. */
function firstTimes(): (text: string) => boolean {
  const seen = new Set<string>();
  return (text) => seen.size < seen.add(text).size;
}
