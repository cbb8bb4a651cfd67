/**
 * The `membership` package tracks which nodes are in the cluster and which of them are alive. It implements SWIM with
 * the Lifeguard extensions as a pure state machine, including probes, suspicions and their datagrams. It must not
 * depend on the database or on replication, because an agent with a busy database must not look dead.
 */
export { isAddress } from "./address-syntax.js";
export { defaultMembershipConfig, type MembershipConfig, testMembershipConfig } from "./config.js";
export { compareMembers, isGone, isMember, type Member, type MemberState } from "./member.js";
export { decodeDatagram, encodeHeader, encodeMessage, type Message, type TextLimits } from "./message.js";
export { Membership, type MembershipInput, type MembershipOptions } from "./membership.js";
export type { MembershipEffect, MembershipTimer } from "./effects.js";
