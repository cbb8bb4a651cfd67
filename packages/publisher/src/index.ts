/**
 * This package is the logic of a region's publisher, which tells the global index which apps run in the
 * region. It publishes only when an app appears, disappears, or changes between serving and standby, and it delays and
 * limits removals. It also decides which agent publishes, to which router, and when the index is audited. It must not
 * read the database or send anything: `regional/src/publisher/` does both.
 */
export { defaultSummaryConfig } from "./config.js";
export type { PlacementClass } from "./rows.js";
export { isFitToPublish } from "./publishing/election.js";
export { Publisher } from "./publishing/publisher.js";
export type {
  PublisherCounts,
  PublisherEffect,
  PublisherInput,
  Heartbeat,
  IndexedRow,
  IndexSums,
} from "./publishing/messages.js";
export { type PublisherConfig, defaultPublisherConfig, testPublisherConfig } from "./publishing/config.js";
export type { AuditRequest } from "./publishing/audit-rounds.js";
export type { SummaryRow } from "./publishing/outbox.js";
export type { RegionMember, RegionView } from "./publishing/region-view.js";
export type { PublishedHeartbeat } from "./publishing/publisher-failover.js";
export { afterAnswers, type RouterAnswers, type RouterList, routersInOrder, withRouters } from "./router-list.js";
export { type KnownHere, OtherAgents, type RegionAtRouter } from "./other-agents.js";
