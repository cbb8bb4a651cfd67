/** One member of one cluster, as a pure step function. `daemon` drives it in production, `sim` in simulations. */
export { Agent } from "./agent.js";
export { type AgentConfig, defaultAgentConfig, testAgentConfig } from "./config.js";
export type { StorePort } from "./ports.js";
export { isRemembered, memberOf, type Remembered } from "./remembered.js";
export type { AgentEvent, AgentTimer, Effect, Input, MemberInput, RefusedInput, Ticketed } from "./protocol.js";
export { type NodeEffect, type NodeInput, SingleThread } from "./single-thread.js";
export { FRESH, type Freshness } from "./freshness/verdict.js";
