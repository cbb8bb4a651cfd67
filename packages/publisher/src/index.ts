/**
 * This package is the logic of a region's publisher, which tells the global index which apps run in the
 * region. It publishes only when an app appears, disappears, or changes between serving and standby, and it delays and
 * limits removals. It also decides which agent publishes, to which router, and when the index is audited. It must not
 * read the database or send anything: `regional/src/publisher/` does both.
 */
export { defaultSummaryConfig } from "./config.ts";
export type { PlacementClass } from "./rows.ts";
export { isFitToPublish } from "./publishing/election.ts";
export { Publisher } from "./publishing/publisher.ts";
export type {
  PublisherCounts,
  PublisherEffect,
  PublisherInput,
  Heartbeat,
  IndexedRow,
  IndexSums,
} from "./publishing/messages.ts";
export { type PublisherConfig, defaultPublisherConfig, testPublisherConfig } from "./publishing/config.ts";
export type { AuditRequest } from "./publishing/audit-rounds.ts";
export type { SummaryRow } from "./publishing/outbox.ts";
export type { RegionMember, RegionView } from "./publishing/region-view.ts";
export type { PublishedHeartbeat } from "./publishing/publisher-failover.ts";
export { afterAnswers, type RouterAnswers, type RouterList, routersInOrder, withRouters } from "./router-list.ts";
export { type KnownHere, OtherAgents, type RegionAtRouter } from "./other-agents.ts";
