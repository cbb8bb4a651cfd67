/**
 * This package produces an agent's Prometheus metrics and log lines. It derives them from the agent's inputs, effects
 * and events, so that the pure state machines never have to count or log. It must not influence any decision, or rename
 * a metric that has been released.
 */
export { createLogger, logEvent, type Logger } from "./log.ts";
export { type CheckpointStats } from "./checkpoint-metrics.ts";
export { AgentMetrics } from "./metrics.ts";
export { type SecurityStatus } from "./security-gauges.ts";
export { RouterMetrics, addMachineGauges, addViewMetrics } from "./router-metrics.ts";
export { logLimits } from "./log-output.ts";
