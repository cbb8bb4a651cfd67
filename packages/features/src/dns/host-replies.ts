/**
 * Answers DNS queries for the targets of SRV records, which name a single host instead of an app. A target is either a
 * synthetic name that contains its address, such as `ip-0a000007.internal` for 10.0.0.7, or the host name with which a
 * machine was registered.
 */
import type { HostNames } from "../host-names.js";
import type { Query } from "./query.js";
import { CODE, prefixThatFits, type Reply, roomFor, type Transport } from "./reply.js";
import { addressType, type Bytes, QUESTION_NAME, encodeRecord, TYPE } from "./wire.js";
import type { Zone } from "./zone.js";

export function replyForAddress(query: Query, address: Bytes, zone: Zone): Reply {
  const answers = recordsOfQueriedType(query, [address], zone);
  return answers.length > 0 ? { code: CODE.NOERROR, answers } : zone.negativeReply(query, CODE.NOERROR);
}

/**
 * Handles a name outside the server's domains. Only machines' host names are resolved, because a proxy that has no
 * other resolver queries this server for the targets of its SRV records. `zone` only supplies the TTL, and
 * `isForeign` marks a reply as not authoritative.
 */
export function replyForHost(query: Query, transport: Transport, name: string, hosts: HostNames, zone: Zone): Reply {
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
