/**
 * Decides the reply to each DNS query. The responder runs on the DNS thread, and answers from a cache of names that the
 * main thread keeps up to date. If a name is not cached, the query waits while the main thread resolves the name. The
 * DNS server then calls `respond` again with the result.
 */
import { HostNames } from "../host-names.js";
import { type Answered, KnownNames, type KnownNamesOptions, WAIT_FAILED } from "./known-names.js";
import { type ExistingName, MachineReplies } from "./machine-replies.js";
import type { SentMeaning } from "./protocol.js";
import type { Query } from "./query.js";
import { Records } from "./records.js";
import { CODE, type Reply, type Transport } from "./reply.js";
import { ServedZones } from "./served-zones.js";
import { CLASS, encodeAddress } from "./wire.js";
import type { DnsConfig } from "./zone.js";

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

/** A name that is `absent` or `unknown`, or is `unsupported` because only Consul can resolve it. */
type NotFound = Exclude<SentMeaning, { kind: "exists" }>;
type CachedName = ExistingName | NotFound;

/** The main thread's result for a name that a query has waited for: a cache entry, or `WAIT_FAILED`. */
export type NameAnswer = Answered<CachedName>;

/** A function that `respond` returns if data is missing. It calls the server's `retry` once the data has arrived. */
type Wait = (retry: (fromMainThread?: NameAnswer) => void) => void;

export class Responder {
  /** The cache. */
  readonly names: KnownNames<CachedName>;
  readonly #options: ResponderOptions;
  /** Resolves the hosts of machines that were registered with a name instead of an IP address. */
  readonly #machineHostNames: HostNames;
  readonly #zones: ServedZones;
  readonly #machineReplies: MachineReplies;

  constructor(options: ResponderOptions) {
    const { config, nowMs, onLeftOut } = options;
    this.#options = options;
    this.names = new KnownNames({ ...options, prepare: (meaning) => this.#prepare(meaning) });
    this.#machineHostNames = new HostNames({
      domain: config.domain,
      keepMs: config.ttlSeconds * 1000,
      nowMs,
      lookup: this.names.hostLookups.lookup,
      encode: encodeAddress,
    });
    this.#zones = new ServedZones(config, this.#machineHostNames);
    this.#machineReplies = new MachineReplies(config.recordsMax, onLeftOut, nowMs);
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
    if (cached.kind === "exists") return this.#machineReplies.reply(query, arrival, cached, entry.rotationCounters);
    return this.#answerNotFound(query, arrival, cached);
  }

  #answerUncached(query: Query, { transport, self }: Arrival): Reply | Wait {
    // Some names need no app, and are answered at once, such as a zone's apex or an SRV record's target.
    const name = this.#zones.classify(query, transport, self);
    if (name.kind === "answered") return name.reply;
    // Ask the main thread, and wait for its result.
    return (retry) =>
      this.names.askMainThread({ name: query.name, lowerName: query.lowerName, labels: name.labels }, retry);
  }

  #answerNotFound(query: Query, { transport, self }: Arrival, { kind }: NotFound): Reply {
    const name = this.#zones.classify(query, transport, self);
    if (name.kind === "answered") return name.reply;
    // A region that might have the app is unreachable.
    if (kind === "unknown") return { code: CODE.SERVFAIL };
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
