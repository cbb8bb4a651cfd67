/**
 * The `replication` package implements one cluster member as a pure state machine. It manages the member's streams to
 * its peers, keeps its replica in sync with theirs, and measures its lag. `daemon` drives it in production, and `sim`
 * in simulations. It must not have a clock, randomness or I/O of its own, and reaches the database only through
 * `DatabasePort`.
 */
export { Agent } from "./agent.js";
export { type AgentConfig, defaultAgentConfig, testAgentConfig } from "./config.js";
export type { DatabasePort } from "./ports.js";
export { isRemembered, memberOf, type RememberedMember } from "./remembered.js";
export type { AgentEvent, AgentTimer, Effect, Input, MemberInput, RefusedInput, TicketedWrite } from "./protocol.js";
export { type NodeEffect, type NodeInput, SingleThread } from "./single-thread.js";
export { FRESH, type Freshness } from "./freshness/verdict.js";
