/**
 * Represents a domain for which the DNS server is authoritative, and builds the records that do not depend on any app.
 * These are the domain's SOA and NS records, negative responses, and synthetic names of the form `ip-<hex>.<domain>`.
 * The synthetic names are needed because the target of an SRV record must be a name rather than an IP address.
 *
 * Records and encoded names are `Bytes`: strings with one character per byte, which are joined with `+`.
 */
import { must } from "@patina/base";
import type { EndpointRules } from "@patina/endpoints";
import type { Query } from "./query.js";
import { CODE, type Code, type Reply } from "./reply.js";
import {
  type Bytes,
  encodeAddress,
  encodeName,
  HEADER_BYTES,
  pointerTo,
  QUESTION_NAME,
  encodeRecord,
  TYPE,
  u32,
} from "./wire.js";

export interface DnsConfig {
  /** The server's domain, in lower case and without a trailing dot. */
  readonly domain: string;
  /** How long resolvers may cache an answer. */
  readonly ttlSeconds: number;
  /** The TTL for names under `consul`. It defaults to 0 as in Consul, whose users move tags such as `primary`. */
  readonly consulTtlSeconds?: number | undefined;
  /**
   * Whether names that only Consul can resolve get SERVFAIL, so that resolvers try their next server. The drawback is
   * that musl stops going through its search list after SERVFAIL.
   */
  readonly defersToConsul?: boolean;
  /** The rules that decide which machines are endpoints. */
  readonly rules: EndpointRules;
  /** The most records in one response. */
  readonly recordsMax: number;
}

/**
 * The SOA's serial number and its refresh, retry and expiry times. They are arbitrary, as no server copies this zone.
 */
const SOA_NUMBERS = [1, 3600, 600, 86_400].map(u32).join("");
/** The label `hostmaster`, preceded by its length byte. */
const HOSTMASTER = "\x0ahostmaster";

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
export function decodeIpLabel(label: string): Bytes | undefined {
  const hex = /^ip-([0-9a-f]{8}|[0-9a-f]{32})$/i.exec(label)?.[1];
  return hex === undefined ? undefined : Buffer.from(hex, "hex").toString("latin1");
}

function encodeIpLabel(address: Bytes): Bytes {
  const label = `ip-${Buffer.from(address, "latin1").toString("hex")}`;
  return String.fromCharCode(label.length) + label;
}
