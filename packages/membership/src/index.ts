/** Which nodes are in the cluster: SWIM with Lifeguard, as a pure state machine. */
export { defaultMembershipConfig, type MembershipConfig, testMembershipConfig } from "./config.js";
export { compareMembers, isAddress, isGone, isMember, type Member, type MemberState } from "./member.js";
export { decodeDatagram, encodeHeader, encodeMessage, type Message, type TextLimits } from "./message.js";
export { Membership, type MembershipInput, type MembershipOptions } from "./membership.js";
export type { MembershipEffect, MembershipTimer } from "./outbox.js";
