/**
 * Encodes the machines of one DNS name as A, AAAA and SRV records, of which a selection is later copied into each
 * response. Each record type is encoded on its first query and cached. Machines may be registered by host name instead
 * of IP address, and the records are encoded again whenever such a name resolves to different addresses.
 */
import { isIP } from "node:net";
import type { Rng } from "@patina/base";
import type { HostNames } from "../host-names.ts";
import type { Places } from "./protocol.ts";
import { FULL_SRV_WEIGHT, type Weighted } from "./weights.ts";
import { addressType, type Bytes, encodeAddress, encodeName, encodeRecord, QUESTION_NAME, TYPE, u16 } from "./wire.ts";
import type { Zone } from "./zones.ts";

export interface AddressSet {
  readonly byRegion: readonly Rotation<Bytes>[];
  /**
   * Each region's capacity slots, if several regions split the traffic. A region without records of this type has 0.
   */
  readonly seats: readonly number[] | undefined;
  readonly count: number;
}

/** `weight` is the machine's weight. The encoded `record` has the maximum weight until `withSrvWeight` replaces it. */
export interface SrvRecord extends Weighted {
  /** Identifies the machine as `HOST PORT`. */
  readonly key: string;
  readonly priority: number;
  readonly record: Bytes;
  readonly host: string;
  /** The target's address records without their leading name, which is added when a response is built. */
  readonly addresses: readonly Bytes[];
}

export interface SrvRecordSet {
  /** A unique number, for use in cache keys. */
  readonly id: number;
  readonly byRegion: readonly (readonly SrvRecord[])[];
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
  readonly #regions: Places;
  readonly #zone: Zone;
  /** Undefined if all machines are registered by IP address. */
  readonly #hosts: MachineHosts | undefined;
  #addresses: Partial<Record<"v4" | "v6" | "both", AddressSet>> = {};
  #services: SrvRecordSet | undefined;

  constructor(app: string, regions: Places, zone: Zone, hosts: HostNames) {
    this.#regions = regions;
    this.#zone = zone;
    const names = regions.flatMap(({ machines }) => machines.flatMap(({ host }) => (isIP(host) === 0 ? [host] : [])));
    this.#hosts = names.length === 0 ? undefined : new MachineHosts(app, names, hosts);
  }

  /** Set while new host names are being looked up. A response must wait for it, or it would omit their machines. */
  get pendingHostLookups(): Promise<unknown> | undefined {
    return this.#hosts?.pendingHostLookups;
  }

  /** Whether there are machines, but none has an address at the moment. */
  get isUnresolved(): boolean {
    return this.#hosts !== undefined && this.addresses(TYPE.ANY).count === 0;
  }

  /** Picks up new lookup results, and discards the encoded records if any address has changed. */
  refreshHostAddresses(clock: () => number): void {
    const hasChanged = this.#hosts?.refresh(clock()) ?? false;
    if (!hasChanged) return;
    this.#addresses = {};
    this.#services = undefined;
  }

  /** Returns the records for an A, AAAA or ANY query. Each address appears once, so that a response wastes no room. */
  addresses(type: number): AddressSet {
    if (type === TYPE.A) return (this.#addresses.v4 ??= this.#encodeAddresses(type));
    if (type === TYPE.AAAA) return (this.#addresses.v6 ??= this.#encodeAddresses(type));
    return (this.#addresses.both ??= this.#encodeAddresses(type));
  }

  /** Returns the SRV records. A machine without a port gets none. */
  services(): SrvRecordSet {
    return (this.#services ??= this.#encodeSrvRecords());
  }

  #encodeSrvRecords(): SrvRecordSet {
    const isNew = firstOccurrenceFilter();
    const byRegion = this.#regions.map(({ machines, seats }, position) =>
      machines.flatMap(({ host, port = 0, weight }) => {
        const isListed = port > 0 && isNew(`${host} ${port}`);
        if (!isListed) return [];
        // Clients use only the lowest priority that works, so regions that split the traffic must have the same one.
        const splitsTraffic = seats !== undefined;
        const priority = splitsTraffic ? 0 : position;
        const srv = this.#encodeSrvRecord(host, port, priority);
        return srv === undefined ? [] : [{ ...srv, weight }];
      }),
    );
    const isWeighted = byRegion.some((records) => records.some(({ weight }) => weight !== records[0]?.weight));
    const seats = this.#trafficSplit(byRegion);
    return { id: ++lastSetId, byRegion, seats, isWeighted, count: byRegion.flat().length };
  }

  /**
   * Returns each region's capacity slots, or undefined without a traffic split. `byRegion` is in the order of
   * `#regions`.
   */
  #trafficSplit(byRegion: readonly (readonly unknown[])[]): number[] | undefined {
    if (this.#regions.length < 2 || this.#regions[0]?.seats === undefined) return undefined;
    return this.#regions.map(({ seats = 0 }, at) => (byRegion[at]?.length === 0 ? 0 : seats));
  }

  #encodeAddresses(type: number): AddressSet {
    const isNew = firstOccurrenceFilter();
    const byRegion = this.#regions.map(({ machines }) =>
      machines
        .flatMap(({ host }) => this.#addressesOf(host))
        .filter((address) => (type === TYPE.ANY || type === addressType(address)) && isNew(address))
        .map((address) => encodeRecord(QUESTION_NAME, addressType(address), this.#zone.config.ttlSeconds, address)),
    );
    return {
      byRegion: byRegion.map((records) => new Rotation(records)),
      seats: this.#trafficSplit(byRegion),
      count: byRegion.flat().length,
    };
  }

  /** Returns undefined if the machine's host name is not valid in DNS. */
  #encodeSrvRecord(host: string, port: number, priority: number): Omit<SrvRecord, "weight"> | undefined {
    const { ttlSeconds } = this.#zone.config;
    const isHostName = this.#hosts?.addresses.has(host) === true;
    // A target must be a name, so an IP address gets a synthetic one, such as `ip-0a000007.internal`.
    const target = isHostName ? encodeName(host) : this.#zone.nameOfAddress(encodeAddress(host));
    if (target === undefined) return undefined;
    return {
      key: `${host} ${port}`,
      priority,
      // The target must not be compressed (RFC 2782).
      record: encodeRecord(
        QUESTION_NAME,
        TYPE.SRV,
        ttlSeconds,
        u16(priority) + u16(FULL_SRV_WEIGHT) + u16(port) + target,
      ),
      host,
      addresses: this.#addressesOf(host).map((address) => encodeRecord("", addressType(address), ttlSeconds, address)),
    };
  }

  #addressesOf(host: string): readonly Bytes[] {
    return this.#hosts?.addresses.get(host) ?? [encodeAddress(host)];
  }
}

/**
 * Tracks the addresses of one DNS name's machines that are registered by host name, so that the name's records are
 * encoded again only when an address changes.
 */
class MachineHosts {
  readonly #app: string;
  readonly #cache: HostNames;
  /** The addresses of each host name, as of the last check. */
  readonly addresses: Map<string, readonly Bytes[]>;
  /** The cache's change counter at the last check. */
  #checkedEdition: number | undefined;
  #nextCheckMs = -Infinity;
  pendingHostLookups: Promise<unknown> | undefined;

  constructor(app: string, names: readonly string[], cache: HostNames) {
    this.#app = app;
    this.#cache = cache;
    this.addresses = new Map(names.map((name) => [name, cache.addressesOf(name, app)]));
    this.pendingHostLookups = cache.pendingFirstLookups(names)?.then(() => (this.pendingHostLookups = undefined));
  }

  /** Picks up new lookup results, and returns whether any address has changed. */
  refresh(nowMs: number): boolean {
    if (this.#checkedEdition === this.#cache.changeCount && nowMs < this.#nextCheckMs) return false;
    this.#checkedEdition = this.#cache.changeCount;
    this.#nextCheckMs = nowMs + HOSTS_CHECK_EVERY_MS;
    let hasChanged = false;
    for (const [name, before] of this.addresses) {
      // This also starts a lookup if one is due. It returns the same array for as long as the addresses are unchanged.
      const addresses = this.#cache.addressesOf(name, this.#app);
      if (addresses === before) continue;
      this.addresses.set(name, addresses);
      hasChanged = true;
    }
    return hasChanged;
  }
}

/** Returns a copy whose encoded SRV record has the given weight. */
export function withSrvWeight(srv: SrvRecord, weight: number): SrvRecord {
  const { record: plain } = srv;
  return { ...srv, record: plain.slice(0, SRV_WEIGHT_AT) + u16(weight) + plain.slice(SRV_WEIGHT_AT + 2) };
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

/**
 * Orders records so that each machine comes first in turn, with the others in random order. Clients often use only the
 * first record. With a purely random order, some of 40 machines would often never come first in 200 responses.
 */
export class Rotation<T> {
  readonly #items: readonly T[];
  /** Each response shuffles only as many entries as it needs, so that its cost does not grow with the app's size. */
  readonly #pool: T[];

  /** The items must be distinct. */
  constructor(items: readonly T[]) {
    this.#items = items;
    this.#pool = [...items];
  }

  get size(): number {
    return this.#items.length;
  }

  /** Returns up to `count` items. `turn` selects the first, and a partial Fisher-Yates shuffle draws the others. */
  take(count: number, turn: number, rng: Pick<Rng, "u32">): T[] {
    const pool = this.#pool;
    const first = this.#items[turn % pool.length];
    if (first === undefined) return [];
    const taken: T[] = [first];
    for (let at = 0; at < pool.length && taken.length < count; at++) {
      const other = at + (rng.u32() % (pool.length - at));
      const drawn = pool[other] as T;
      pool[other] = pool[at] as T;
      pool[at] = drawn;
      if (drawn !== first) taken.push(drawn);
    }
    return taken;
  }
}
