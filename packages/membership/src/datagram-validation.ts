/**
 * Cluster members detect failures by exchanging UDP datagrams (SWIM). This file decodes a received datagram, and
 * decides whether it may be used at all. It runs first, so that a datagram that fails any check changes no state.
 */
import { type ClusterId, MalformedError, type Now } from "@patina/base";
import type { MembershipConfig } from "./config.ts";
import type { RefusedReason } from "./effects.ts";
import { type Datagram, decodeDatagram } from "./message.ts";
import type { Roster } from "./roster.ts";

/** The node that has received the datagram. Its `roster` is its list of members, which also has its own record. */
interface Recipient {
  readonly cluster: ClusterId;
  readonly config: MembershipConfig;
  readonly roster: Roster;
}

/** Returns the decoded datagram, or the reason for rejecting it. */
export function readValidDatagram(bytes: Uint8Array, recipient: Recipient, now: Now): Datagram | RefusedReason {
  const { config, roster } = recipient;
  if (bytes.length > config.datagramBytesMax) return "oversized";
  const datagram = decode(bytes, recipient);
  if (typeof datagram === "string") return datagram;

  const { sender, messages } = datagram;
  const { self } = roster;
  // The sender's record must not have a start time in the future, or a huge jump in its SWIM incarnation number.
  if (!roster.isPlausible(sender, now)) return "implausible";
  // `boot` grows with each start of a process. This one is still running, so a later start can only be a clone.
  const isCloneOfSelf = sender.nodeId === self.nodeId && sender.boot > self.boot;
  if (isCloneOfSelf) return "implausible";
  // This happens, for example, if this node has taken over the address of the ping's target.
  const pingsAnotherNode = messages.some((message) => message.kind === "ping" && message.target !== self.nodeId);
  return pingsAnotherNode ? "misdirected" : datagram;
}

function decode(bytes: Uint8Array, { cluster, config }: Recipient): Datagram | RefusedReason {
  try {
    return decodeDatagram(bytes, cluster, config);
  } catch (error) {
    if (error instanceof MalformedError) return "malformed";
    throw error;
  }
}
