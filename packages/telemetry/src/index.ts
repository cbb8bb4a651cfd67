/**
 * This package produces an agent's Prometheus metrics and log lines. It derives them from the agent's inputs, effects
 * and events, so that the pure state machines never have to count or log. It must not influence any decision, or rename
 * a metric that has been released.
 */
export { createLogger, logEvent, type Logger } from "./log.js";
export { type CheckpointStats } from "./checkpoint-metrics.js";
export { AgentMetrics } from "./metrics.js";
export { type SecurityStatus } from "./security-gauges.js";
export { RouterMetrics, addMachineGauges, addViewMetrics } from "./router-metrics.js";
export { logLimits } from "./log-output.js";
