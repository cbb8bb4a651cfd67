/**
 * The `membership` package tracks which nodes are in the cluster and which of them are alive. It implements SWIM with
 * the Lifeguard extensions as a pure state machine, including probes, suspicions and their datagrams. It must not
 * depend on the database or on replication, because an agent with a busy database must not look dead.
 */
export { isAddress } from "./address-syntax.ts";
export { defaultMembershipConfig, type MembershipConfig, testMembershipConfig } from "./config.ts";
export { compareMembers, isGone, isMember, type Member, type MemberState } from "./member.ts";
export { decodeDatagram, encodeHeader, encodeMessage, type Message, type TextLimits } from "./message.ts";
export { Membership, type MembershipInput, type MembershipOptions } from "./membership.ts";
export type { MembershipEffect, MembershipTimer } from "./effects.ts";
