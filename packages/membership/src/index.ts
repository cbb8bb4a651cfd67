/**
 * Which nodes are in the cluster, and which of them are alive: SWIM with Lifeguard, as a pure state machine. It owns probes,
 * suspicions and their datagrams. It must not depend on the store or on replication, since an agent with a busy database must not
 * look dead.
 */
export { defaultMembershipConfig, type MembershipConfig, testMembershipConfig } from "./config.js";
export { compareMembers, isAddress, isGone, isMember, type Member, type MemberState } from "./member.js";
export { decodeDatagram, encodeHeader, encodeMessage, type Message, type TextLimits } from "./message.js";
export { Membership, type MembershipInput, type MembershipOptions } from "./membership.js";
export type { MembershipEffect, MembershipTimer } from "./outbox.js";
