/**
 * Decides the reply to each DNS query. The responder runs on the DNS thread, and answers from a cache of names that the
 * main thread keeps up to date. If a name is not cached, the query waits while the main thread resolves the name. The
 * DNS server then calls `respond` again with the result.
 */
import { HostNames } from "../host-names.ts";
import { type Answered, KnownNames, type KnownNamesOptions, WAIT_FAILED } from "./known-names.ts";
import type { DnsConfig, SentMeaning } from "./protocol.ts";
import { Records } from "./records.ts";
import { RecordSelector } from "./selection.ts";
import {
  answersAt,
  CLASS,
  CODE,
  encodeAddress,
  type Query,
  type Reply,
  roomFor,
  type Transport,
  TYPE,
} from "./wire.ts";
import { ServedZones, type Zone } from "./zones.ts";

export interface ResponderOptions extends Omit<KnownNamesOptions<CachedName>, "prepare"> {
  readonly config: DnsConfig;
  readonly isOff: () => boolean;
  /** Reports how many machines did not fit into a response. Other responses are likely to include them. */
  readonly onLeftOut: (machines: number) => void;
}

/** The transport and the addresses of an incoming query. */
export interface Arrival {
  readonly transport: Transport;
  readonly client: string;
  /** The local address to which the query was sent, if it is known. */
  readonly self: string | undefined;
}

interface ExistingName {
  readonly kind: "exists";
  readonly records: Records;
  readonly zone: Zone;
}

type NotFound = Exclude<SentMeaning, { kind: "exists" }>;
type CachedName = ExistingName | NotFound;

/** The main thread's result for a name that a query has waited for: a cache entry, or `WAIT_FAILED`. */
export type NameAnswer = Answered<CachedName>;

/** A function that `respond` returns if data is missing. It calls the server's `retry` once the data has arrived. */
type Wait = (retry: (fromMainThread?: NameAnswer) => void) => void;

/** The query types whose replies list machines. */
const ROTATED_TYPES: readonly number[] = [TYPE.A, TYPE.AAAA, TYPE.SRV, TYPE.ANY];

export class Responder {
  readonly names: KnownNames<CachedName>;
  readonly #options: ResponderOptions;
  /** Resolves the hosts of machines that were registered with a name instead of an IP address. */
  readonly #machineHostNames: HostNames;
  readonly #zones: ServedZones;
  readonly #selector: RecordSelector;

  constructor(options: ResponderOptions) {
    const { config, nowMs, onLeftOut } = options;
    this.#options = options;
    this.names = new KnownNames({ ...options, prepare: (meaning) => this.#prepare(meaning) });
    this.#machineHostNames = new HostNames({
      domain: config.domain,
      keepMs: config.ttlSeconds * 1000,
      nowMs,
      lookup: this.names.lookUpHost,
      encode: encodeAddress,
    });
    this.#zones = new ServedZones(config, this.#machineHostNames);
    this.#selector = new RecordSelector(config.recordsMax, onLeftOut);
  }

  close(): void {
    this.#machineHostNames.close();
  }

  /**
   * Returns the reply, or a `Wait`. When the server retries a query, it passes the awaited result as `fromMainThread`.
   */
  respond(query: Query, arrival: Arrival, fromMainThread?: NameAnswer): Reply | Wait {
    if (query.edns !== undefined && query.edns.version > 0) return { code: CODE.BADVERS };
    const isInternetClass = query.class === CLASS.IN || query.class === CLASS.ANY;
    if (this.#options.isOff() || !isInternetClass) return { code: CODE.REFUSED };
    if (fromMainThread === WAIT_FAILED) return { code: CODE.SERVFAIL };

    const entry = fromMainThread ?? this.names.find(query);
    if (entry === undefined) return this.#answerUncached(query, arrival);
    const cached: CachedName = entry.prepared;
    if (cached.kind === "exists") return this.#answerWithMachines(query, arrival, cached, entry.rotationCounters);
    return this.#answerNotFound(query, arrival, cached);
  }

  #answerWithMachines(
    query: Query,
    { transport, client }: Arrival,
    { records, zone }: ExistingName,
    rotationCounters: number[],
  ): Reply | Wait {
    const typeIndex = ROTATED_TYPES.indexOf(query.type);
    if (typeIndex < 0) return zone.negativeReply(query, CODE.NOERROR);

    // A machine that was registered with a host name has no address until that name has been looked up.
    const { pendingHostLookups } = records;
    if (pendingHostLookups !== undefined) return (retry) => void pendingHostLookups.then(() => retry());
    records.refreshHostAddresses(this.#options.nowMs);

    // Every query type has its own counter for each transport. Clients query A and AAAA in pairs, and retry over TCP
    // after truncation, so a shared counter would keep skipping the same machines.
    const counterIndex = transport === "datagram" ? typeIndex : ROTATED_TYPES.length + typeIndex;
    const turn = rotationCounters[counterIndex] ?? this.#selector.firstTurn();
    rotationCounters[counterIndex] = turn + 1;

    const layout = { turn, offset: answersAt(query), room: roomFor(query, transport) };
    if (query.type === TYPE.SRV) {
      const services = records.services();
      if (services.count > 0) return this.#selector.services(services, client, layout);
    } else {
      const addresses = records.addresses(query.type);
      if (addresses.count > 0) return this.#selector.addresses(addresses, layout);
      // The host name lookups have failed. An empty response would wrongly claim that the machines have no address.
      if (records.isUnresolved) return { code: CODE.SERVFAIL };
    }
    return zone.negativeReply(query, CODE.NOERROR);
  }

  #answerUncached(query: Query, { transport, self }: Arrival): Reply | Wait {
    // Some names need no app, and are answered at once, such as a zone's apex or an SRV record's target.
    const name = this.#zones.classify(query, transport, self);
    if (name.kind === "answered") return name.reply;
    return (retry) =>
      this.names.askMainThread({ name: query.name, lowerName: query.lowerName, labels: name.labels }, retry);
  }

  #answerNotFound(query: Query, { transport, self }: Arrival, { kind, reason }: NotFound): Reply {
    const name = this.#zones.classify(query, transport, self);
    if (name.kind === "answered") return name.reply;
    if (kind === "unknown") return { code: CODE.SERVFAIL, reason };
    // SERVFAIL makes the resolver try its next server, which may be Consul.
    if (kind === "unsupported" && this.#options.config.defersToConsul === true) return { code: CODE.SERVFAIL };
    return name.zone.negativeReply(query, CODE.NXDOMAIN);
  }

  /** Converts the main thread's result into the form that replies are built from. The cache stores it as `prepared`. */
  #prepare(meaning: SentMeaning): CachedName {
    if (meaning.kind !== "exists") return meaning;
    const zone = meaning.isConsulName ? this.#zones.consul : this.#zones.own;
    return { kind: "exists", records: new Records(meaning.app, meaning.places, zone, this.#machineHostNames), zone };
  }
}
