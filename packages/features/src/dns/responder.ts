/**
 * Turns a query into its reply: addresses if found, NXDOMAIN if absent, SERVFAIL if unknown. A name keeps its records until the view
 * changes, so most replies are ready at once. Only the first questions about an app or a host name wait.
 */
import { AppError } from "@patina/base";
import { CONSUL_DOMAIN } from "@patina/endpoints";
import type { Seen, View } from "@patina/view";
import { LRUCache } from "lru-cache";
import { Answers } from "./answers.js";
import { HostNames, type Lookup } from "../host-names.js";
import type { ForOthers } from "../own-name.js";
import { Reading } from "./names.js";
import type { Query } from "./query.js";
import { Records } from "./records.js";
import { answersAt, CODE, fitting, type Reply, roomFor, type Transport } from "./reply.js";
import { addressType, type Bytes, CLASS, decodeName, encodeAddress, QUESTION_NAME, record, TYPE } from "./wire.js";
import { addressIn, type DnsConfig, Zone } from "./zone.js";

export interface ResponderOptions {
  readonly config: DnsConfig;
  readonly view: View;
  /** The view's clock. */
  readonly nowMs: () => number;
  /** At a worker. */
  readonly ownRegion?: string | undefined;
  readonly isOff: () => boolean;
  /** An answer had no room for so many machines. Another one is likely to have them. */
  readonly onLeftOut: (machines: number) => void;
  /** Looks up the machines that are registered by host name; by default with this host's resolver. */
  readonly lookup?: Lookup | undefined;
  readonly forOthers?: ForOthers;
}

/** How a query has arrived. */
export interface Arrival {
  readonly transport: Transport;
  readonly client: string;
  /** The address that was asked, if it is known. */
  readonly self: string | undefined;
}

/** Calls `again` when the query is worth another try. Throws `too-many`. */
export type Wait = (again: () => void) => void;

interface Prepared {
  readonly grounds: readonly Seen[];
  readonly regions: View["regions"];
  readonly records: Records;
  readonly zone: Zone;
  /** By series, the number of its next answer. They outlast changes of the app. */
  readonly turns: number[];
}

/**
 * The prepared names may have so many machines together; beyond that, the name that was idle longest is prepared again when it is
 * asked for. Names that do not exist are not kept, so they displace nothing.
 */
const MACHINES_MAX = 250_000;
/** A name costs about as much memory as so many machines. */
const MACHINES_PER_NAME = 4;
/** Clients ask for A and AAAA in pairs, and again over TCP after a truncated answer. Each such series has turns of its own. */
const ROTATED_TYPES: readonly number[] = [TYPE.A, TYPE.AAAA, TYPE.SRV, TYPE.ANY];
/** Begins the key of a name whose case counts. No name begins with it. */
const EXACT = "\xff";

export class Responder {
  readonly #options: ResponderOptions;
  readonly #zone: Zone;
  readonly #consul: Zone;
  readonly #hosts: HostNames;
  readonly #answers: Answers;
  readonly #prepared = new LRUCache<Bytes, Prepared>({ maxSize: MACHINES_MAX, sizeCalculation: sizeOf });

  constructor(options: ResponderOptions) {
    const { config, nowMs, lookup, forOthers, onLeftOut } = options;
    this.#options = options;
    this.#zone = new Zone(config);
    this.#consul = new Zone({ ...config, domain: CONSUL_DOMAIN, ttlSeconds: config.consulTtlSeconds ?? 0 });
    this.#hosts = new HostNames({
      domain: config.domain,
      keepMs: config.ttlSeconds * 1000,
      nowMs,
      lookup,
      forOthers,
      encode: encodeAddress,
    });
    this.#answers = new Answers(config.recordsMax, onLeftOut);
  }

  close(): void {
    this.#hosts.close();
  }

  respond(query: Query, arrival: Arrival): Reply | Wait {
    const { view, isOff } = this.#options;
    if (query.edns !== undefined && query.edns.version > 0) return { code: CODE.BADVERS };
    if (isOff() || (query.class !== CLASS.IN && query.class !== CLASS.ANY)) return { code: CODE.REFUSED };
    const nowMs = this.#options.nowMs();
    const kept = this.#prepared.get(query.lowerName) ?? this.#prepared.get(EXACT + query.name);
    if (kept?.regions === view.regions && kept.grounds.every((seen) => seen.isCurrent(nowMs)))
      return this.#answer(query, arrival, kept, nowMs);
    this.#prepared.delete(query.lowerName);
    this.#prepared.delete(EXACT + query.name);
    try {
      return this.#read(query, arrival, kept?.turns);
    } catch (thrown) {
      if (thrown instanceof AppError) return { code: CODE.SERVFAIL }; // The view is full.
      throw thrown;
    }
  }

  #read(query: Query, arrival: Arrival, turns: number[] = []): Reply | Wait {
    const { view, config, ownRegion, nowMs } = this.#options;
    const name = decodeName(query.name);
    const own = this.#zone.labelsOf(query, name);
    // A machine's own host name may end in `.node.consul`, and is then still the target of its SRV record.
    const consul = this.#hosts.has(name.toLowerCase()) ? undefined : this.#consul.labelsOf(query, name);
    const [labels, zone] = own === undefined ? [consul, this.#consul] : [own, this.#zone];
    if (labels === undefined) return this.#answerForeign(query, arrival, name.toLowerCase());
    if (labels.length === 0) return zone.apex(query, arrival.self);
    while (own && own.length > 1 && own[0]?.startsWith("_") === true) own.shift(); // The prefix `_http._tcp.` of SRV queries.
    const address = addressIn(labels.join("."));
    if (address !== undefined) {
      const answers = this.#recordsOf(query, [address], zone);
      return answers.length > 0 ? { code: CODE.NOERROR, answers } : zone.negative(query, CODE.NOERROR);
    }
    const { meaning, grounds, dependsOnCase } = new Reading({ own, consul }, { view, rules: config.rules, ownRegion });
    if (meaning.kind === "pending") return (again) => view.settled(meaning.app, again, meaning.need);
    if (meaning.kind === "unknown") return { code: CODE.SERVFAIL };
    if (meaning.kind === "unsupported" && config.defersToConsul === true) return { code: CODE.SERVFAIL };
    if (meaning.kind !== "exists") return zone.negative(query, CODE.NXDOMAIN);
    const app = grounds.findLast(({ placement }) => placement.regions.length > 0)?.placement.app ?? "";
    const records = new Records(app, meaning.places, zone, this.#hosts);
    const prepared = { grounds, regions: view.regions, records, zone, turns };
    this.#prepared.set(dependsOnCase ? EXACT + query.name : query.lowerName, prepared);
    return this.#answer(query, arrival, prepared, nowMs());
  }

  #answer(
    query: Query,
    { transport, client }: Arrival,
    { records, zone, turns }: Prepared,
    nowMs: number,
  ): Reply | Wait {
    const typeAt = ROTATED_TYPES.indexOf(query.type);
    if (typeAt < 0) return zone.negative(query, CODE.NOERROR);
    const { lookingUp } = records;
    if (lookingUp !== undefined) return (again) => void lookingUp.then(again);
    records.refresh(nowMs);
    const series = transport === "datagram" ? typeAt : ROTATED_TYPES.length + typeAt;
    const turn = turns[series] ?? this.#answers.firstTurn();
    turns[series] = turn + 1;
    const slot = { turn, offset: answersAt(query), room: roomFor(query, transport) };
    if (query.type === TYPE.SRV) {
      const services = records.services();
      if (services.count > 0) return this.#answers.services(services, client, slot);
    } else {
      const addresses = records.addresses(query.type);
      if (addresses.count > 0) return this.#answers.addresses(addresses, slot);
      // An empty answer would say that the machines never have an address.
      if (records.isUnresolved) return { code: CODE.SERVFAIL };
    }
    return zone.negative(query, CODE.NOERROR);
  }

  /** A proxy whose only resolver is this server asks it for the host names that it got as targets. No other name is looked up. */
  #answerForeign(query: Query, { transport }: Arrival, name: string): Reply {
    const isAddress = query.type === TYPE.A || query.type === TYPE.AAAA;
    if (!isAddress || !this.#hosts.has(name)) return { code: CODE.REFUSED };
    const addresses = this.#hosts.addressesOf(name);
    if (addresses.length === 0) return { code: CODE.SERVFAIL, isForeign: true };
    const all = this.#recordsOf(query, addresses);
    const answers = fitting(all, roomFor(query, transport), ({ length }) => length);
    return { code: CODE.NOERROR, answers, isTruncated: answers.length < all.length, isForeign: true };
  }

  #recordsOf({ type }: Query, addresses: readonly Bytes[], { config } = this.#zone): Bytes[] {
    return addresses
      .filter((address) => type === TYPE.ANY || type === addressType(address))
      .map((address) => record(QUESTION_NAME, addressType(address), config.ttlSeconds, address));
  }
}

/** Counts all machines of the app, since a prepared name keeps their rows in memory. */
function sizeOf({ grounds }: Prepared): number {
  const regions = grounds.flatMap(({ placement }) => placement.regions);
  return regions.reduce((sum, { instances }) => sum + instances.length, MACHINES_PER_NAME);
}
