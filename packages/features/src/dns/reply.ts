/** Builds DNS replies: the records for endpoints and for the domain itself, and the message around them. */
import * as dns from "dns-packet";
import { type DnsConfig, type Endpoint, nameOfAddress } from "./answer.js";
import { compressNames } from "./compress.js";
import { addressType, ofType } from "./selection.js";

/** The size of a datagram without EDNS, and with it. */
const PLAIN_BYTES = 512;
const EDNS_BYTES_MAX = 1232;
export const STREAM_BYTES = 65_535;

export type Code = "NOERROR" | "FORMERR" | "SERVFAIL" | "NXDOMAIN" | "NOTIMP" | "REFUSED" | "BADVERS";
const CODES: Readonly<Record<Code, number>> = {
  NOERROR: 0,
  FORMERR: 1,
  SERVFAIL: 2,
  NXDOMAIN: 3,
  NOTIMP: 4,
  REFUSED: 5,
  BADVERS: 16,
};

export interface Reply {
  readonly code: Code;
  readonly answers: readonly dns.Answer[];
  /** Orders the answers that fit. Without it they keep their order. */
  readonly reorder?: (answers: readonly dns.Answer[]) => dns.Answer[];
  readonly additionals?: readonly dns.Answer[];
  /** Tells resolvers how long to cache a negative answer (RFC 2308). Without it they ask every time. */
  readonly authority?: dns.SoaAnswer;
}

export function addresses(
  { name, type }: dns.Question,
  endpoints: readonly Endpoint[],
  { ttlSeconds: ttl }: DnsConfig,
): dns.Answer[] {
  return ofType(type, endpoints).map(({ host, family }) => ({ type: addressType(family), name, ttl, data: host }));
}

/** The package's types lack it. */
function isAny(type: string): boolean {
  return type === "ANY";
}

/** The records of the domain itself. Its name server is this one, named by the address that was asked. */
export function apex({ type }: dns.Question, config: DnsConfig, self: string | undefined): dns.Answer[] {
  const { domain, ttlSeconds: ttl } = config;
  const family = self?.includes(":") === true ? 6 : 4;
  const ns: dns.Answer[] =
    self === undefined ? [] : [{ type: "NS", name: domain, ttl, data: nameOfAddress({ host: self, family }, domain) }];
  return [...(type === "SOA" || isAny(type) ? [soa(config)] : []), ...(type === "NS" || isAny(type) ? ns : [])];
}

/** Adds the address of each target that has one. */
export function services(
  { name }: dns.Question,
  endpoints: readonly Endpoint[],
  { domain, ttlSeconds: ttl }: DnsConfig,
): Reply {
  return {
    code: "NOERROR",
    answers: endpoints.map(({ host, family, port, priority }) => {
      const target = family === "name" ? host : nameOfAddress({ host, family }, domain);
      return { type: "SRV", name, ttl, data: { priority, weight: 1, port, target } };
    }),
    additionals: endpoints.flatMap(({ host, family }) => {
      if (family === "name") return []; // The server adds these after a lookup.
      return [{ type: addressType(family), name: nameOfAddress({ host, family }, domain), ttl, data: host }];
    }),
  };
}

/** For "no such name" and for "no such record". */
export function withAuthority(reply: Reply, config: DnsConfig): Reply {
  const isNegative = reply.answers.length === 0 && (reply.code === "NOERROR" || reply.code === "NXDOMAIN");
  return isNegative ? { ...reply, authority: soa(config) } : reply;
}

function soa({ domain, ttlSeconds: ttl }: DnsConfig): dns.SoaAnswer {
  const data = {
    mname: domain,
    rname: `hostmaster.${domain}`,
    serial: 1,
    refresh: 3600,
    retry: 600,
    expire: 86_400,
    minimum: ttl,
  };
  return { type: "SOA", name: domain, ttl, data };
}

/**
 * Sends what fits: additional records go first, then answers from the end, which marks the reply as truncated. Some clients,
 * such as HAProxy, use a truncated reply and never ask over TCP.
 */
export function encodeReply(
  query: Pick<dns.Packet, "id" | "questions" | "additionals" | "flags">,
  reply: Reply,
  bytesMax: number,
): Buffer {
  const opt = optFor(query, reply.code);
  const asked = (query.flags ?? 0) & dns.RECURSION_DESIRED;
  const encode = ({ answers, additionals = [], authority }: Omit<Reply, "code">, flags = 0): Buffer =>
    compressNames(
      dns.encode({
        type: "response",
        ...(query.id === undefined ? {} : { id: query.id }),
        flags: dns.AUTHORITATIVE_ANSWER | asked | flags | (CODES[reply.code] & 15),
        questions: [...(query.questions ?? [])],
        answers: reply.reorder?.(answers) ?? [...answers],
        authorities: authority === undefined ? [] : [authority],
        additionals: [...additionals, ...opt],
      }),
    );
  const whole = encode(reply);
  if (whole.length <= bytesMax) return whole;
  let fitting = encode({ answers: reply.answers });
  for (let count = reply.answers.length - 1; count >= 0 && fitting.length > bytesMax; count--) {
    fitting = encode({ answers: reply.answers.slice(0, count) }, dns.TRUNCATED_RESPONSE);
  }
  return fitting;
}

export function encodeBare(id: number, code: Code): Buffer {
  return encodeReply({ id, questions: [] }, { code, answers: [] }, PLAIN_BYTES);
}

/** The OPT record of the query; undefined without EDNS. */
export function optIn({ additionals }: Pick<dns.Packet, "additionals">): dns.OptAnswer | undefined {
  return additionals?.find((record): record is dns.OptAnswer => record.type === "OPT");
}

/** How long a reply over UDP may be. */
export function datagramMax(query: dns.Packet): number {
  return Math.min(EDNS_BYTES_MAX, Math.max(PLAIN_BYTES, optIn(query)?.udpPayloadSize ?? PLAIN_BYTES));
}

/** A query with EDNS gets an OPT record back (RFC 6891, 6.1.1). It has the upper bits of the code. */
function optFor(query: Pick<dns.Packet, "additionals">, code: Code): dns.Answer[] {
  if (optIn(query) === undefined) return [];
  const extendedRcode = CODES[code] >> 4;
  return [
    {
      type: "OPT",
      name: ".",
      udpPayloadSize: EDNS_BYTES_MAX,
      extendedRcode,
      ednsVersion: 0,
      flags: 0,
      flag_do: false,
      options: [],
    },
  ];
}
