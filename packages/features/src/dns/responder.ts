/**
 * Decides the reply to each DNS query: records if the app is found, NXDOMAIN if it is absent, and SERVFAIL if that is
 * unknown. It runs on the DNS thread, and is called by `dns-server.ts`. The main thread sends what each queried name
 * resolves to, and every later change, so most replies come straight from a cache. A query has to wait only for a new
 * or outdated name, or for the first lookup of a machine's host name.
 */
import { CONSUL_DOMAIN } from "@patina/endpoints";
import { HostNames } from "../host-names.js";
import { Answers } from "./answers.js";
import { type Answered, KnownNames, type KnownNamesOptions } from "./known-names.js";
import type { SentMeaning } from "./protocol.js";
import type { Query } from "./query.js";
import { Records } from "./records.js";
import { answersAt, CODE, fitting, type Reply, roomFor, type Transport } from "./reply.js";
import { addressType, type Bytes, CLASS, decodeName, encodeAddress, QUESTION_NAME, record, TYPE } from "./wire.js";
import { addressIn, type DnsConfig, Zone } from "./zone.js";

export interface ResponderOptions extends Omit<KnownNamesOptions<Prepared>, "prepare"> {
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

interface Existing {
  readonly kind: "exists";
  readonly records: Records;
  readonly zone: Zone;
}

type Prepared = Existing | Exclude<SentMeaning, { kind: "exists" }>;

/** The main thread's result for a name, which is passed back in when a waiting query is retried. */
export type NameAnswer = Answered<Prepared>;

/** Returned instead of a reply if the query has to wait. It calls `again` when the query should be retried. */
type Wait = (again: (awaited?: NameAnswer) => void) => void;

/**
 * Each of these types has its own rotation counter for each transport. Clients query A and AAAA in pairs, and retry
 * over TCP after truncation, so a shared counter would keep skipping the same machines.
 */
const ROTATED_TYPES: readonly number[] = [TYPE.A, TYPE.AAAA, TYPE.SRV, TYPE.ANY];

export class Responder {
  readonly names: KnownNames<Prepared>;
  readonly #options: ResponderOptions;
  readonly #zone: Zone;
  readonly #consul: Zone;
  readonly #hosts: HostNames;
  readonly #answers: Answers;

  constructor(options: ResponderOptions) {
    const { config, nowMs, onLeftOut } = options;
    this.#options = options;
    this.names = new KnownNames({ ...options, prepare: (meaning) => this.#prepare(meaning) });
    this.#zone = new Zone(config);
    this.#consul = new Zone({ ...config, domain: CONSUL_DOMAIN, ttlSeconds: config.consulTtlSeconds ?? 0 });
    this.#hosts = new HostNames({
      domain: config.domain,
      keepMs: config.ttlSeconds * 1000,
      nowMs,
      lookup: this.names.lookup,
      encode: encodeAddress,
    });
    this.#answers = new Answers(config.recordsMax, onLeftOut);
  }

  close(): void {
    this.#hosts.close();
  }

  /**
   * On a retry, `awaited` is the name that the main thread has resolved, or null if that failed. If it is undefined,
   * the name is looked up in the cache.
   */
  respond(query: Query, arrival: Arrival, awaited?: NameAnswer): Reply | Wait {
    if (query.edns !== undefined && query.edns.version > 0) return { code: CODE.BADVERS };
    if (this.#options.isOff() || (query.class !== CLASS.IN && query.class !== CLASS.ANY)) return { code: CODE.REFUSED };
    if (awaited === null) return { code: CODE.SERVFAIL };
    const known = awaited ?? this.names.find(query);
    return known?.prepared.kind === "exists"
      ? this.#answer(query, arrival, known.prepared, known.turns)
      : this.#withoutRecords(query, arrival, known?.prepared.kind);
  }

  #prepare(meaning: SentMeaning): Prepared {
    if (meaning.kind !== "exists") return meaning;
    const zone = meaning.isConsulName ? this.#consul : this.#zone;
    return { kind: "exists", records: new Records(meaning.app, meaning.places, zone, this.#hosts), zone };
  }

  /** Handles names that belong to no app, and names that are not cached yet, for which `kind` is undefined. */
  #withoutRecords(query: Query, arrival: Arrival, kind: Prepared["kind"] | undefined): Reply | Wait {
    const name = decodeName(query.name);
    // `own` and `consul` are the labels in front of each of the two domains, and undefined for a name outside it.
    const own = this.#zone.labelsOf(query, name);
    // A machine's host name may end in `.node.consul`. It must still resolve, because it is an SRV record's target.
    const consul = this.#hosts.has(name.toLowerCase()) ? undefined : this.#consul.labelsOf(query, name);
    const [labels, zone] = own === undefined ? [consul, this.#consul] : [own, this.#zone];
    if (labels === undefined) return this.#answerForeign(query, arrival, name.toLowerCase());
    if (labels.length === 0) return zone.apex(query, arrival.self);
    // Strip a prefix such as `_http._tcp.` from SRV queries.
    while (own && own.length > 1 && own[0]?.startsWith("_") === true) own.shift();
    // A synthetic name `ip-<hex>`, the target of an SRV record, contains its own address.
    const address = addressIn(labels.join("."));
    if (address !== undefined) {
      const answers = this.#recordsOf(query, [address], zone);
      return answers.length > 0 ? { code: CODE.NOERROR, answers } : zone.negative(query, CODE.NOERROR);
    }
    if (kind === undefined)
      return (again) =>
        this.names.ask({ name: query.name, lowerName: query.lowerName, labels: { own, consul } }, again);
    const isUnknown = kind === "unknown" || (kind === "unsupported" && this.#options.config.defersToConsul === true);
    return isUnknown ? { code: CODE.SERVFAIL } : zone.negative(query, CODE.NXDOMAIN);
  }

  /** Answers a query for an existing name, and advances one of its rotation counters in `turns`. */
  #answer(query: Query, { transport, client }: Arrival, { records, zone }: Existing, turns: number[]): Reply | Wait {
    const typeAt = ROTATED_TYPES.indexOf(query.type);
    if (typeAt < 0) return zone.negative(query, CODE.NOERROR);
    const { lookingUp } = records;
    if (lookingUp !== undefined) return (again) => void lookingUp.then(() => again());
    records.refresh(this.#options.nowMs);
    const counterIndex = transport === "datagram" ? typeAt : ROTATED_TYPES.length + typeAt;
    const turn = turns[counterIndex] ?? this.#answers.firstTurn();
    turns[counterIndex] = turn + 1;
    const layout = { turn, offset: answersAt(query), room: roomFor(query, transport) };
    if (query.type === TYPE.SRV) {
      const services = records.services();
      if (services.count > 0) return this.#answers.services(services, client, layout);
    } else {
      const addresses = records.addresses(query.type);
      if (addresses.count > 0) return this.#answers.addresses(addresses, layout);
      // The host name lookups have failed. An empty response would wrongly claim that the machines have no address.
      if (records.isUnresolved) return { code: CODE.SERVFAIL };
    }
    return zone.negative(query, CODE.NOERROR);
  }

  /**
   * Handles a name outside the server's domains. Only machines' host names are resolved, because a proxy that has no
   * other resolver queries this server for the targets of its SRV records.
   */
  #answerForeign(query: Query, { transport }: Arrival, name: string): Reply {
    const isAddress = query.type === TYPE.A || query.type === TYPE.AAAA;
    if (!isAddress || !this.#hosts.has(name)) return { code: CODE.REFUSED };
    const addresses = this.#hosts.addressesOf(name);
    if (addresses.length === 0) return { code: CODE.SERVFAIL, isForeign: true };
    const addressRecords = this.#recordsOf(query, addresses);
    const answers = fitting(addressRecords, roomFor(query, transport), ({ length }) => length);
    return { code: CODE.NOERROR, answers, isTruncated: answers.length < addressRecords.length, isForeign: true };
  }

  #recordsOf({ type }: Query, addresses: readonly Bytes[], { config } = this.#zone): Bytes[] {
    return addresses
      .filter((address) => type === TYPE.ANY || type === addressType(address))
      .map((address) => record(QUESTION_NAME, addressType(address), config.ttlSeconds, address));
  }
}
