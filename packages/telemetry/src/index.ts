/** An agent's metrics and logs. The agent itself never counts or logs. */
export { createLogger, logEvent, type Logger } from "./log.js";
export { AgentMetrics, type CheckpointStanding, type SecurityStatus } from "./metrics.js";
export { RouterMetrics, watchMachines, watchView } from "./router-metrics.js";
export { logLimits } from "./log-output.js";
