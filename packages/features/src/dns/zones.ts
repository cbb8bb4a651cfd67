/**
 * The DNS server's two zones: the agent's own domain, as in `web.internal`, and `consul`, as in `web.service.consul`.
 * This file finds a query's zone, and directly answers the names that do not refer to an app.
 */
import { must } from "@patina/base";
import { CONSUL_DOMAIN } from "@patina/endpoints";
import type { HostNames } from "../host-names.ts";
import type { DnsConfig, Labels } from "./protocol.ts";
import {
  addressType,
  type Bytes,
  CODE,
  type Code,
  decodeName,
  encodeAddress,
  encodeName,
  encodeRecord,
  HEADER_BYTES,
  pointerTo,
  prefixThatFits,
  type Query,
  QUESTION_NAME,
  type Reply,
  roomFor,
  type Transport,
  TYPE,
  u32,
} from "./wire.ts";

type ClassifiedName =
  | { readonly kind: "answered"; readonly reply: Reply }
  | { readonly kind: "possible-app"; readonly zone: Zone; readonly labels: Labels };

/**
 * The SOA's serial number and its refresh, retry and expiry times. They are arbitrary, as no server copies this zone.
 */
const SOA_NUMBERS = [1, 3600, 600, 86_400].map(u32).join("");
/** The label `hostmaster`, preceded by its length byte. */
const HOSTMASTER = "\x0ahostmaster";

export class ServedZones {
  readonly own: Zone;
  readonly consul: Zone;
  /** The host names with which machines were registered, such as `db1.example.com`. */
  readonly #machineHostNames: HostNames;

  constructor(config: DnsConfig, machineHostNames: HostNames) {
    this.own = new Zone(config);
    this.consul = new Zone({ ...config, domain: CONSUL_DOMAIN, ttlSeconds: config.consulTtlSeconds ?? 0 });
    this.#machineHostNames = machineHostNames;
  }

  classify(query: Query, transport: Transport, serverAddress: string | undefined): ClassifiedName {
    const name = decodeName(query.name);
    const labelsByZone = this.#labelsByZone(query, name);
    const labels = labelsByZone.own ?? labelsByZone.consul;
    // Outside both zones, the name can only be a machine's host name.
    if (labels === undefined) {
      const reply = replyForHost(query, transport, name.toLowerCase(), this.#machineHostNames, this.own);
      return { kind: "answered", reply };
    }

    const zone = labelsByZone.own === undefined ? this.consul : this.own;
    if (labels.length === 0) return { kind: "answered", reply: zone.apexReply(query, serverAddress) };
    // A synthetic name `ip-<hex>`, the target of an SRV record, contains its own address.
    const address = decodeIpLabel(labels.join("."));
    if (address !== undefined) return { kind: "answered", reply: replyForAddress(query, address, zone) };
    return { kind: "possible-app", zone, labels: labelsByZone };
  }

  /** The labels in front of each zone's domain. `web.internal` gives `{ own: ["web"], consul: undefined }`. */
  #labelsByZone(query: Query, name: string): Labels {
    const own = this.own.labelsOf(query, name);
    if (own !== undefined) removeServicePrefix(own);
    // A machine's host name may end in `.node.consul`. It must still resolve, because it is an SRV record's target.
    const isMachineHost = this.#machineHostNames.has(name.toLowerCase());
    return { own, consul: isMachineHost ? undefined : this.consul.labelsOf(query, name) };
  }
}

/** Strips the prefix of an SRV query in place, so that `_http._tcp.web` becomes `web`. The last label always stays. */
function removeServicePrefix(labels: string[]): void {
  while (labels.length > 1 && labels[0]?.startsWith("_") === true) labels.shift();
}

/**
 * Represents a domain for which the DNS server is authoritative, and builds the records that do not depend on any app.
 * These are the domain's SOA and NS records, negative responses, and synthetic names of the form `ip-<hex>.<domain>`.
 * The synthetic names are needed because the target of an SRV record must be a name rather than an IP address.
 */
export class Zone {
  readonly config: DnsConfig;
  readonly #encodedDomain: Bytes;

  constructor(config: DnsConfig) {
    this.config = config;
    this.#encodedDomain = must(encodeName(config.domain), "a domain that the DNS can have");
  }

  /** The labels before the domain: none for the domain itself, and undefined for a name outside it. */
  labelsOf({ lowerName: encodedName }: Query, dottedName: string): string[] | undefined {
    const labels = dottedName.split(".");
    const count = labels.length - this.config.domain.split(".").length;
    // Both forms of the name are compared. In the text, a dot inside a label looks like a separator, and in the encoded
    // form, a label's content can look like a length byte.
    const isInside =
      encodedName.endsWith(this.#encodedDomain) && labels.slice(count).join(".").toLowerCase() === this.config.domain;
    return isInside ? labels.slice(0, count) : undefined;
  }

  /** Builds a "no such name" or "no such record" reply for a name in the domain. */
  negativeReply(query: Query, code: Code): Reply {
    return { code, authority: this.#soa(query) };
  }

  /** Answers a query for the domain itself. The NS record names this server by `self`, the address that was queried. */
  apexReply(query: Query, self: string | undefined): Reply {
    const isAsked = (type: number): boolean => query.type === type || query.type === TYPE.ANY;
    const answers = isAsked(TYPE.SOA) ? [this.#soa(query)] : [];
    if (isAsked(TYPE.NS) && self !== undefined) {
      const domain = QUESTION_NAME; // A compression pointer to the queried name, which here is the domain.
      const serverName = encodeIpLabel(encodeAddress(self)) + domain;
      answers.push(encodeRecord(domain, TYPE.NS, this.config.ttlSeconds, serverName));
    }
    return answers.length === 0 ? this.negativeReply(query, CODE.NOERROR) : { code: CODE.NOERROR, answers };
  }

  /** Returns the synthetic name `ip-<hex>.<domain>`, for use as the target of an SRV record. */
  nameOfAddress(address: Bytes): Bytes {
    return encodeIpLabel(address) + this.#encodedDomain;
  }

  /** Builds the SOA record. Its names are pointers to the domain in the question, so it fits into any datagram. */
  #soa({ name }: Query): Bytes {
    const { ttlSeconds } = this.config;
    // The queried name follows the header, and ends with the domain.
    const domain = pointerTo(HEADER_BYTES + name.length - this.#encodedDomain.length);
    const primaryServer = domain;
    const mailbox = HOSTMASTER + domain;
    const negativeTtl = u32(ttlSeconds);
    return encodeRecord(domain, TYPE.SOA, ttlSeconds, primaryServer + mailbox + SOA_NUMBERS + negativeTtl);
  }
}

/** Returns undefined unless the label has the form `ip-<hex>`. */
function decodeIpLabel(label: string): Bytes | undefined {
  const hex = /^ip-([0-9a-f]{8}|[0-9a-f]{32})$/i.exec(label)?.[1];
  return hex === undefined ? undefined : Buffer.from(hex, "hex").toString("latin1");
}

function encodeIpLabel(address: Bytes): Bytes {
  const label = `ip-${Buffer.from(address, "latin1").toString("hex")}`;
  return String.fromCharCode(label.length) + label;
}

/** Answers a query for a synthetic name, such as `ip-0a000007.internal` for 10.0.0.7. */
function replyForAddress(query: Query, address: Bytes, zone: Zone): Reply {
  const answers = recordsOfQueriedType(query, [address], zone);
  return answers.length > 0 ? { code: CODE.NOERROR, answers } : zone.negativeReply(query, CODE.NOERROR);
}

/**
 * Handles a name outside the server's domains. Only machines' host names are resolved, because a proxy that has no
 * other resolver queries this server for the targets of its SRV records. `zone` only supplies the TTL.
 */
function replyForHost(query: Query, transport: Transport, name: string, hosts: HostNames, zone: Zone): Reply {
  const isAddressQuery = query.type === TYPE.A || query.type === TYPE.AAAA;
  if (!isAddressQuery || !hosts.has(name)) return { code: CODE.REFUSED };
  const addresses = hosts.addressesOf(name);
  if (addresses.length === 0) return { code: CODE.SERVFAIL, isForeign: true };
  const records = recordsOfQueriedType(query, addresses, zone);
  const answers = prefixThatFits(records, roomFor(query, transport), ({ length }) => length);
  return { code: CODE.NOERROR, answers, isTruncated: answers.length < records.length, isForeign: true };
}

function recordsOfQueriedType({ type }: Query, addresses: readonly Bytes[], { config }: Zone): Bytes[] {
  return addresses
    .filter((address) => type === TYPE.ANY || type === addressType(address))
    .map((address) => encodeRecord(QUESTION_NAME, addressType(address), config.ttlSeconds, address));
}
