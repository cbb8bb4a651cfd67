/**
 * An agent's metrics and log lines, which it derives from the agent's inputs, effects and events. So the pure classes never count
 * or log. It must not influence a decision, or rename a metric that a release has had.
 */
export { createLogger, logEvent, type Logger } from "./log.js";
export { AgentMetrics, type CheckpointStanding, type SecurityStatus } from "./metrics.js";
export { RouterMetrics, watchMachines, watchView } from "./router-metrics.js";
export { logLimits } from "./log-output.js";
