/** What the tests of packages/restore need to run an agent's backup work in their own process. */
export { latestStampMs } from "../restoring/trust.ts";
export { prepareOrWait } from "../restoring/wait-for-restorable.ts";
export type { StartOptions } from "../restoring/start-options.ts";
export { ShutOutWatch } from "../shut-out-watch.ts";
export { CLAIMANT, CLUSTER, DAY, type Harm, LoneRegion, Member, MINUTE, REVOKED, rowsIn } from "./lone-region.ts";
export { MovableAgent } from "./movable-agent.ts";
