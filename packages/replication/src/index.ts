/**
 * The `replication` package implements one cluster member as a pure state machine. It manages the member's streams to
 * its peers, keeps its replica in sync with theirs, and measures its lag. `daemon` drives it in production, and `sim`
 * in simulations. It must not have a clock, randomness or I/O of its own, and reaches the database only through
 * `DatabasePort`.
 */
export { Agent } from "./agent.ts";
export { type AgentConfig, defaultAgentConfig, testAgentConfig } from "./config.ts";
export type { DatabasePort } from "./ports.ts";
export { isRemembered, memberOf, type RememberedMember } from "./remembered.ts";
export type { AgentEvent, AgentTimer, Effect, Input, MemberInput, RefusedInput, TicketedWrite } from "./protocol.ts";
export { type NodeEffect, type NodeInput, SingleThread } from "./single-thread.ts";
export { FRESH, type Freshness } from "./freshness/verdict.ts";
export { SWITCH_LIMITS } from "./switch/limits.ts";
export { isPresumedAlive, knowsWhetherBehind, NO_RESTORE, outlookOf, progressForPeers } from "./switch/outlook.ts";
export type { OwnProgress, PollAnswer, PollResponse } from "./switch/peers.ts";
export type { Outlook, Plan, SwitchEffect, SwitchFacts, SwitchInput, SwitchState } from "./switch/protocol.ts";
export { NEXT_STAGES, pendingOf, type Restore } from "./switch/stages.ts";
export { initialSwitchState, type StartFacts } from "./switch/initial-state.ts";
export { Switch } from "./switch/switch.ts";
