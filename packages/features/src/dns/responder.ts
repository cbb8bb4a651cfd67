/**
 * Decides the reply to each DNS query: records if the app is found, NXDOMAIN if it is absent, and SERVFAIL if that is
 * unknown. It runs on the DNS thread, and is called by `dns-server.ts`. The main thread sends what each queried name
 * resolves to, and every later change, so most replies come straight from a cache. A query has to wait only for a new
 * or outdated name, or for the first lookup of a machine's host name.
 *
 * There are two zones: the agent's own domain, as in `web.internal`, and `consul`, as in `web.service.consul`.
 */
import { CONSUL_DOMAIN } from "@patina/endpoints";
import { HostNames } from "../host-names.js";
import { Answers } from "./answers.js";
import { replyForAddress, replyForHost } from "./host-replies.js";
import { type Answered, KnownNames, type KnownNamesOptions, WAIT_FAILED } from "./known-names.js";
import type { SentMeaning } from "./protocol.js";
import type { Query } from "./query.js";
import { Records } from "./records.js";
import { answersAt, CODE, type Reply, roomFor, type Transport } from "./reply.js";
import { nextTurn, ROTATED_TYPES } from "./rotation.js";
import { CLASS, decodeName, encodeAddress, TYPE } from "./wire.js";
import { addressIn, type DnsConfig, Zone } from "./zone.js";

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

/** A name that is `absent` or `unknown`, or is `unsupported` because only Consul can resolve it. */
type NotFound = Exclude<SentMeaning, { kind: "exists" }>;
type CachedName = ExistingName | NotFound;

/** The main thread's result for a name that a query has waited for: a cache entry, or `WAIT_FAILED`. */
export type NameAnswer = Answered<CachedName>;

/**
 * Returned instead of a reply if the query has to wait. The server calls it like this:
 *
 *   wait((fromMainThread) => responder.respond(query, arrival, fromMainThread));
 */
type Wait = (retry: (fromMainThread?: NameAnswer) => void) => void;

export class Responder {
  readonly names: KnownNames<CachedName>;
  readonly #options: ResponderOptions;
  readonly #ownZone: Zone;
  readonly #consulZone: Zone;
  readonly #machineHostNames: HostNames;
  readonly #answers: Answers;

  constructor(options: ResponderOptions) {
    const { config, nowMs, onLeftOut } = options;
    this.#options = options;
    this.names = new KnownNames({ ...options, prepare: (meaning) => this.#prepare(meaning) });
    this.#ownZone = new Zone(config);
    this.#consulZone = new Zone({ ...config, domain: CONSUL_DOMAIN, ttlSeconds: config.consulTtlSeconds ?? 0 });
    this.#machineHostNames = new HostNames({
      domain: config.domain,
      keepMs: config.ttlSeconds * 1000,
      nowMs,
      lookup: this.names.hostLookups.lookup,
      encode: encodeAddress,
    });
    this.#answers = new Answers(config.recordsMax, onLeftOut);
  }

  close(): void {
    this.#machineHostNames.close();
  }

  /** `fromMainThread` is passed only when a query that has waited for its name is retried. */
  respond(query: Query, arrival: Arrival, fromMainThread?: NameAnswer): Reply | Wait {
    if (query.edns !== undefined && query.edns.version > 0) return { code: CODE.BADVERS };
    const isInternetClass = query.class === CLASS.IN || query.class === CLASS.ANY;
    if (this.#options.isOff() || !isInternetClass) return { code: CODE.REFUSED };
    if (fromMainThread === WAIT_FAILED) return { code: CODE.SERVFAIL };
    const entry = fromMainThread ?? this.names.find(query);
    if (entry === undefined) return this.#answerWithoutApp(query, arrival, "uncached");
    const cached: CachedName = entry.prepared;
    if (cached.kind === "exists") return this.#answerWithMachines(query, arrival, cached, entry.rotationCounters);
    return this.#answerWithoutApp(query, arrival, cached.kind);
  }

  #answerWithMachines(
    query: Query,
    { transport, client }: Arrival,
    { records, zone }: ExistingName,
    rotationCounters: number[],
  ): Reply | Wait {
    const typeIndex = ROTATED_TYPES.indexOf(query.type);
    if (typeIndex < 0) return zone.negative(query, CODE.NOERROR);
    const { lookingUp: hostLookups } = records;
    if (hostLookups !== undefined) return (retry) => void hostLookups.then(() => retry());
    records.refresh(this.#options.nowMs);
    const turn = nextTurn(rotationCounters, typeIndex, transport, this.#answers); // Picks the reply's first machine.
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

  /** Answers a name that needs no app: a host name, a zone or an address. For any other name, `kind` decides. */
  #answerWithoutApp(query: Query, arrival: Arrival, kind: NotFound["kind"] | "uncached"): Reply | Wait {
    const name = decodeName(query.name);
    const labelsByZone = this.#labelsByZone(query, name);
    const labels = labelsByZone.own ?? labelsByZone.consul;
    // Outside both zones, the name can only be a machine's host name, such as `db1.example.com`.
    if (labels === undefined)
      return replyForHost(query, arrival.transport, name.toLowerCase(), this.#machineHostNames, this.#ownZone);

    const zone = labelsByZone.own === undefined ? this.#consulZone : this.#ownZone;
    if (labels.length === 0) return zone.apex(query, arrival.self);
    // A synthetic name `ip-<hex>`, the target of an SRV record, contains its own address.
    const address = addressIn(labels.join("."));
    if (address !== undefined) return replyForAddress(query, address, zone);

    if (kind === "uncached") {
      // Ask the main thread, and wait for its result.
      return (retry) => this.names.ask({ name: query.name, lowerName: query.lowerName, labels: labelsByZone }, retry);
    }
    return this.#answerNotFound(query, zone, kind);
  }

  #answerNotFound(query: Query, zone: Zone, kind: NotFound["kind"]): Reply {
    // A region that might have the app is unreachable.
    if (kind === "unknown") return { code: CODE.SERVFAIL };
    // SERVFAIL makes the resolver try its next server, which may be Consul.
    if (kind === "unsupported" && this.#options.config.defersToConsul === true) return { code: CODE.SERVFAIL };
    return zone.negative(query, CODE.NXDOMAIN);
  }

  /** The labels in front of each zone's domain. `web.internal` gives `{ own: ["web"], consul: undefined }`. */
  #labelsByZone(query: Query, name: string) {
    const own = this.#ownZone.labelsOf(query, name);
    if (own !== undefined) removeServicePrefix(own);
    // A machine's host name may end in `.node.consul`. It must still resolve, because it is an SRV record's target.
    const isMachineHost = this.#machineHostNames.has(name.toLowerCase());
    return { own, consul: isMachineHost ? undefined : this.#consulZone.labelsOf(query, name) };
  }

  /** Converts what the main thread has sent for a name into the form that is cached. */
  #prepare(meaning: SentMeaning): CachedName {
    if (meaning.kind !== "exists") return meaning;
    const zone = meaning.isConsulName ? this.#consulZone : this.#ownZone;
    return { kind: "exists", records: new Records(meaning.app, meaning.places, zone, this.#machineHostNames), zone };
  }
}

/** Strips the prefix of an SRV query in place, so that `_http._tcp.web` becomes `web`. The last label always stays. */
function removeServicePrefix(labels: string[]): void {
  while (labels.length > 1 && labels[0]?.startsWith("_") === true) labels.shift();
}
