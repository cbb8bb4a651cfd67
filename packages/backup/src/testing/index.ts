/** What the tests of packages/restore need to run an agent's backup work in their own process. */
export { latestStampMs } from "../restoring/trust.js";
export { prepareOrWait } from "../restoring/wait-for-restorable.js";
export type { StartOptions } from "../restoring/start-options.js";
export { ShutOutWatch } from "../shut-out-watch.js";
export { CLAIMANT, CLUSTER, DAY, type Harm, LoneRegion, Member, MINUTE, REVOKED, rowsIn } from "./lone-region.js";
export { MovableAgent } from "./movable-agent.js";
