/** An agent's metrics and logs. The agent itself never counts or logs. */
export { createLogger, logEvent, type Logger } from "./log.js";
export { AgentMetrics, type MetricsSources, type CheckpointStanding, type SecurityStatus } from "./metrics.js";
export { RouterMetrics, watchMachines, watchView, type RouterSources } from "./router-metrics.js";
export { logLimits } from "./log-output.js";
