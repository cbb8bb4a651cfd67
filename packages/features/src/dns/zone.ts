/** The records that need no app: those of the domain itself, and the names of addresses. */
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
  record,
  TYPE,
  u32,
} from "./wire.js";

export interface DnsConfig {
  /** Lower case, without a final dot. */
  readonly domain: string;
  /** How long resolvers may cache an answer. */
  readonly ttlSeconds: number;
  /** The same below `consul`. By default they may not, as in Consul, whose users move tags such as `primary`. */
  readonly consulTtlSeconds?: number | undefined;
  /** Names that only Consul answers get SERVFAIL, so that resolvers ask their next server. That ends the search list of musl. */
  readonly defersToConsul?: boolean;
  /** Which machines are endpoints. */
  readonly rules: EndpointRules;
  /** Addresses per answer. */
  readonly recordsMax: number;
}

/** Serial number, and the times to refresh, retry and expire. No other server copies the zone, so they mean nothing. */
const SOA_NUMBERS = [1, 3600, 600, 86_400].map(u32).join("");
/** A label, after its length. */
const HOSTMASTER = "\x0ahostmaster";

export class Zone {
  readonly config: DnsConfig;
  readonly #domain: Bytes;

  constructor(config: DnsConfig) {
    this.config = config;
    this.#domain = must(encodeName(config.domain), "a domain that the DNS can have");
  }

  /** The labels before the domain: none for the domain itself, and undefined for a name outside it. */
  labelsOf({ lowerName }: Query, name: string): string[] | undefined {
    const labels = name.split(".");
    const count = labels.length - this.config.domain.split(".").length;
    const isInside =
      lowerName.endsWith(this.#domain) && labels.slice(count).join(".").toLowerCase() === this.config.domain;
    return isInside ? labels.slice(0, count) : undefined;
  }

  /** "No such name" or "no such record", for a name in the domain. */
  negative(query: Query, code: Code): Reply {
    return { code, authority: this.#soa(query) };
  }

  /** The domain's name server is this one, named by the address that was asked. */
  apex(query: Query, self: string | undefined): Reply {
    const isAsked = (type: number): boolean => query.type === type || query.type === TYPE.ANY;
    const answers = isAsked(TYPE.SOA) ? [this.#soa(query)] : [];
    if (isAsked(TYPE.NS) && self !== undefined)
      answers.push(
        record(QUESTION_NAME, TYPE.NS, this.config.ttlSeconds, labelOf(encodeAddress(self)) + QUESTION_NAME),
      );
    return answers.length === 0 ? this.negative(query, CODE.NOERROR) : { code: CODE.NOERROR, answers };
  }

  /** `ip-<hex>.<domain>`, the target of an SRV record. */
  nameOfAddress(address: Bytes): Bytes {
    return labelOf(address) + this.#domain;
  }

  /** Its names point to the end of the question, so it fits into any datagram. */
  #soa({ name }: Query): Bytes {
    const { ttlSeconds } = this.config;
    const domain = pointerTo(HEADER_BYTES + name.length - this.#domain.length);
    return record(domain, TYPE.SOA, ttlSeconds, domain + HOSTMASTER + domain + SOA_NUMBERS + u32(ttlSeconds));
  }
}

/** The address that a label of `nameOfAddress` stands for. */
export function addressIn(label: string): Bytes | undefined {
  const hex = /^ip-([0-9a-f]{8}|[0-9a-f]{32})$/i.exec(label)?.[1];
  return hex === undefined ? undefined : Buffer.from(hex, "hex").toString("latin1");
}

function labelOf(address: Bytes): Bytes {
  const label = `ip-${Buffer.from(address, "latin1").toString("hex")}`;
  return String.fromCharCode(label.length) + label;
}
