/**
 * Encodes the machines of one DNS name as A, AAAA and SRV records, from which `answers.ts` then picks those for each
 * response. Each record type is encoded on its first query and cached. Machines may be registered by host name instead
 * of IP address, and the records are encoded again whenever such a name resolves to different addresses.
 */
import { isIP } from "node:net";
import type { Endpoint } from "@patina/endpoints";
import type { HostNames } from "../host-names.js";
import { Rotation } from "./selection.js";
import { FULL_SRV_WEIGHT, type Weighted } from "./weights.js";
import { addressType, type Bytes, encodeAddress, encodeName, QUESTION_NAME, record, TYPE, u16 } from "./wire.js";
import type { Zone } from "./zone.js";

export interface RegionTargets {
  readonly machines: readonly (Pick<Endpoint, "host" | "port"> & Weighted)[];
  /**
   * The region's capacity slots, which are its relative share of the traffic. If unset, the regions do not split the
   * traffic, and a region's position in the list becomes the priority of its SRV records.
   */
  readonly seats?: number;
}

/** A name's machines, grouped by region with the nearest first. */
export type Places = readonly RegionTargets[];

export interface AddressSet {
  readonly byRegion: readonly Rotation<Bytes>[];
  /**
   * Each region's capacity slots, if several regions split the traffic. A region without records of this type has 0.
   */
  readonly seats: readonly number[] | undefined;
  readonly count: number;
}

/** One machine's SRV record. */
export interface Service extends Weighted {
  /** Identifies the machine as `HOST PORT`. */
  readonly key: string;
  readonly priority: number;
  readonly record: Bytes;
  readonly host: string;
  /** The target's address records without their leading name, which is added when a response is built. */
  readonly addresses: readonly Bytes[];
}

export interface ServiceSet {
  /** A unique number, for use in cache keys. */
  readonly id: number;
  readonly byRegion: readonly (readonly Service[])[];
  /** Each region's capacity slots, as in `AddressSet`. */
  readonly seats: readonly number[] | undefined;
  /** Whether any region has machines with different weights. */
  readonly isWeighted: boolean;
  readonly count: number;
}

/** The target's offset in an SRV record. It follows the name, type, class, TTL, length, priority, weight and port. */
export const SRV_TARGET_AT = 18;
const SRV_WEIGHT_AT = 14;
/** How often a queried name checks whether its machines' host names are due for another lookup. */
const HOSTS_CHECK_EVERY_MS = 1000;

let lastSetId = 0;

export class Records {
  readonly #app: string;
  readonly #places: Places;
  readonly #zone: Zone;
  readonly #hosts: HostNames;
  /** The addresses that the records currently use for each host name. Undefined if no machine has a host name. */
  readonly #hostAddresses: Map<string, readonly Bytes[]> | undefined;
  /** The change counter of `#hosts` at the last refresh. */
  #hostsEdition = -1;
  #nextHostsCheckMs = -Infinity;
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
    this.#hostAddresses = new Map(names.map((name) => [name, hosts.addressesOf(name, app)]));
    this.#lookingUp = hosts.firstLookups(names)?.then(() => (this.#lookingUp = undefined));
  }

  /** Set while new host names are being looked up. A response must wait for it, or it would omit their machines. */
  get lookingUp(): Promise<unknown> | undefined {
    return this.#lookingUp;
  }

  /** Whether there are machines, but none has an address at the moment. */
  get isUnresolved(): boolean {
    return this.#hostAddresses !== undefined && this.addresses(TYPE.ANY).count === 0;
  }

  /** Picks up new lookup results, and discards the encoded records if any address has changed. */
  refresh(clock: () => number): void {
    if (this.#hostAddresses === undefined) return;
    const nowMs = clock();
    if (this.#hostsEdition === this.#hosts.edition && nowMs < this.#nextHostsCheckMs) return;
    this.#hostsEdition = this.#hosts.edition;
    this.#nextHostsCheckMs = nowMs + HOSTS_CHECK_EVERY_MS;
    for (const [name, before] of this.#hostAddresses) {
      // This also starts a lookup if one is due. It returns the same array for as long as the addresses are unchanged.
      const addresses = this.#hosts.addressesOf(name, this.#app);
      if (addresses === before) continue;
      this.#hostAddresses.set(name, addresses);
      this.#addresses = {};
      this.#services = undefined;
    }
  }

  /**
   * Returns the records for an A, AAAA or ANY query. Duplicates and other types are removed, so they use up no places.
   */
  addresses(type: number): AddressSet {
    if (type === TYPE.A) return (this.#addresses.v4 ??= this.#encodeAddresses(type));
    if (type === TYPE.AAAA) return (this.#addresses.v6 ??= this.#encodeAddresses(type));
    return (this.#addresses.both ??= this.#encodeAddresses(type));
  }

  /** Returns the SRV records. A machine without a port gets none. */
  services(): ServiceSet {
    if (this.#services !== undefined) return this.#services;
    const isNew = firstOccurrenceFilter();
    const byRegion = this.#places.map(({ machines, seats }, place) =>
      machines.flatMap(({ host, port = 0, weight }) => {
        const isListed = port > 0 && isNew(`${host} ${port}`);
        // Regions that split the traffic all get priority 0. Otherwise, the priority is the region's position.
        const service = isListed ? this.#serviceOf(host, port, seats === undefined ? place : 0) : undefined;
        return service === undefined ? [] : [{ ...service, weight }];
      }),
    );
    const isWeighted = byRegion.some((services) => services.some(({ weight }) => weight !== services[0]?.weight));
    const seats = this.#seatsOf(byRegion);
    return (this.#services = { id: ++lastSetId, byRegion, seats, isWeighted, count: byRegion.flat().length });
  }

  /**
   * Returns each region's capacity slots, or undefined without a traffic split. `byRegion` is in the order of
   * `#places`.
   */
  #seatsOf(byRegion: readonly (readonly unknown[])[]): number[] | undefined {
    if (this.#places.length < 2 || this.#places[0]?.seats === undefined) return undefined;
    return this.#places.map(({ seats = 0 }, at) => (byRegion[at]?.length === 0 ? 0 : seats));
  }

  #encodeAddresses(type: number): AddressSet {
    const isNew = firstOccurrenceFilter();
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

  /** Encodes one SRV record. Returns undefined if the machine's host name is not valid in DNS. */
  #serviceOf(host: string, port: number, priority: number): Omit<Service, "weight"> | undefined {
    const { ttlSeconds } = this.#zone.config;
    const target =
      this.#hostAddresses?.has(host) === true ? encodeName(host) : this.#zone.nameOfAddress(encodeAddress(host));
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
    return this.#hostAddresses?.get(host) ?? [encodeAddress(host)];
  }
}

/** Returns a copy whose encoded SRV record has the given weight. */
export function withSrvWeight(service: Service, weight: number): Service {
  const { record: plain } = service;
  return { ...service, record: plain.slice(0, SRV_WEIGHT_AT) + u16(weight) + plain.slice(SRV_WEIGHT_AT + 2) };
}

/** Returns a predicate that is true only the first time that it sees each text. */
function firstOccurrenceFilter(): (text: string) => boolean {
  const seen = new Set<string>();
  return (text) => {
    if (seen.has(text)) return false;
    seen.add(text);
    return true;
  };
}
