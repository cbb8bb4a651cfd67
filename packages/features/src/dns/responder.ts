/**
 * Turns a query into its reply: addresses if found, NXDOMAIN if absent, SERVFAIL if unknown. The main thread sends the meaning of each
 * asked name and every change of it, so most replies are ready at once. Only new names, new host names and outdated names wait.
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
  /** An answer had no room for so many machines. Another one is likely to have them. */
  readonly onLeftOut: (machines: number) => void;
}

/** How a query has arrived. */
export interface Arrival {
  readonly transport: Transport;
  readonly client: string;
  /** The address that was asked, if it is known. */
  readonly self: string | undefined;
}

interface Existing {
  readonly kind: "exists";
  readonly records: Records;
  readonly zone: Zone;
}

type Prepared = Existing | Exclude<SentMeaning, { kind: "exists" }>;

/** What a query has waited for, if that was the main thread's answer. */
export type NameAnswer = Answered<Prepared>;

/** Calls `again` when the query is worth another try. */
type Wait = (again: (awaited?: NameAnswer) => void) => void;

/** Clients ask for A and AAAA in pairs, and again over TCP after a truncated answer. Each such series has turns of its own. */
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

  /** For names that belong to no app, and for those whose `kind` the main thread has yet to tell. */
  #withoutRecords(query: Query, arrival: Arrival, kind: Prepared["kind"] | undefined): Reply | Wait {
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
    if (kind === undefined)
      return (again) =>
        this.names.ask({ name: query.name, lowerName: query.lowerName, labels: { own, consul } }, again);
    const isUnknown = kind === "unknown" || (kind === "unsupported" && this.#options.config.defersToConsul === true);
    return isUnknown ? { code: CODE.SERVFAIL } : zone.negative(query, CODE.NXDOMAIN);
  }

  #answer(query: Query, { transport, client }: Arrival, { records, zone }: Existing, turns: number[]): Reply | Wait {
    const typeAt = ROTATED_TYPES.indexOf(query.type);
    if (typeAt < 0) return zone.negative(query, CODE.NOERROR);
    const { lookingUp } = records;
    if (lookingUp !== undefined) return (again) => void lookingUp.then(() => again());
    records.refresh(this.#options.nowMs);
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
