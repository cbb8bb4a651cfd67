/**
 * This package is the logic of a region's publisher (the "border"), which tells the global index which apps run in the
 * region. It publishes only when an app appears, disappears, or changes between serving and standby, and it delays and
 * limits removals. It also decides which agent publishes, to which router, and when the index is audited. It must not
 * read the database or send anything: `regional/src/border/` does both.
 */
export { defaultSummaryConfig } from "./config.js";
export type { PlacementClass } from "./rows.js";
export { Border } from "./border/border.js";
export type { BorderCounts, BorderEffect, BorderInput, Heartbeat, IndexedRow, IndexSums } from "./border/messages.js";
export { type BorderConfig, defaultBorderConfig, testBorderConfig } from "./border/config.js";
export type { AuditRequest } from "./border/audit-rounds.js";
export type { SummaryRow } from "./border/outbox.js";
export type { RegionMember, RegionView } from "./border/region-view.js";
export type { PublishedHeartbeat } from "./border/publisher-failover.js";
export { afterAnswers, type RouterAnswers, type RouterList, routersInOrder, withRouters } from "./router-list.js";
export { type KnownHere, OtherAgents, type RegionAtRouter } from "./other-agents.js";
