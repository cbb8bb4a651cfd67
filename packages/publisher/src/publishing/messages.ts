/**
 * The inputs and effects of `Publisher`. With this state machine, one elected agent (the publisher) writes its region's
 * apps to the global index, which is kept by servers called routers. `Publisher` does no I/O. It returns effects, such as
 * "send these rows". Its driver performs the effects, and reports their results as inputs.
 *
 * In every message, `to` identifies a router by its position in the region's order of preference.
 */
import type { Hlc, IndexParts } from "@patina/base";
import type { PlacementClass } from "../rows.ts";
import type { SummaryCounts, SummaryEffect, SummaryTimer } from "../summary-messages.ts";
import type { OutboxEffect } from "./outbox.ts";
import type { PublishedHeartbeat } from "./publisher-failover.ts";

/** One app's row in the index. */
export interface IndexedRow {
  readonly app: string;
  /** Whether the app is `serving` or on `standby` in the region. Undefined for a removed row. */
  readonly class: PlacementClass | undefined;
  /** Increases with each restore of the region, so a lower number marks a row from before a restore. */
  readonly generation: number;
  /** The row's timestamp, which comes from the latest change to the app's data. */
  readonly highWater: Hlc;
}

/** The publisher's regular report to a router that the region is alive. */
export interface Heartbeat {
  /** The latest timestamp of all the region's rows. */
  readonly highWater: Hlc;
  /** The URLs of the region's agents, this one first. */
  readonly apis: readonly string[];
  readonly agents: number;
  /** The number of apps in the region. It includes apps that are unpublished because the region has too many. */
  readonly apps: number;
}

/**
 * The row count and checksums of this region's rows at a router. The publisher regularly audits the index: it divides
 * the rows into parts, fetches each part's checksum, and reads only the parts whose checksums are wrong.
 */
export interface IndexSums {
  readonly rows: number;
  /** One checksum for each part of the rows, or null for a part that must be read in any case. */
  readonly sums: readonly (number | null)[];
}

/**
 * The names of timers. `look` examines the apps whose rows have changed. `role` decides whether this agent publishes.
 */
export type Deadline = "look" | "role" | "heartbeat" | "audit";

export type PublisherTimer =
  | { readonly kind: "retry" }
  /** `atMs` is the due time. It lets `Publisher` recognise a timer that has been replaced by an earlier timer. */
  | { readonly kind: Deadline; readonly atMs: number }
  /** A timer of `Summary`, the publisher's list of apps, which delays the removal of an app that has disappeared. */
  | { readonly kind: "summary"; readonly timer: SummaryTimer };

export type PublisherInput =
  // Events in the region:
  | { readonly kind: "start" }
  /** Rows of these apps have changed. The apps are queued until the `look` timer fires. */
  | { readonly kind: "touched"; readonly apps: readonly string[] }
  /** The driver has spare time, so `Publisher` can do the work of the `look` timer early. */
  | { readonly kind: "look" }
  /** The region's members, their states, or its schema may have changed. */
  | { readonly kind: "region-changed" }
  // Results of effects:
  /** A timer has fired. */
  | { readonly kind: "wake"; readonly timer: PublisherTimer }
  /** A router has acknowledged the rows that were sent to it. */
  | { readonly kind: "sent" }
  | { readonly kind: "send-failed" }
  /** An audit's first result: a router's checksums. */
  | { readonly kind: "sums"; readonly sums: IndexSums }
  /** An audit's second result: the rows of the requested parts. Any other rows are ignored. */
  | { readonly kind: "index"; readonly rows: readonly IndexedRow[] }
  /** Either request of an audit has failed. */
  | { readonly kind: "index-failed" }
  | { readonly kind: "heartbeat-failed"; readonly to: number }
  /** A router has returned the region's last heartbeat, if any. Agents read it to detect a failed publisher. */
  | { readonly kind: "standing"; readonly standing: PublishedHeartbeat | undefined }
  | { readonly kind: "standing-failed"; readonly to: number }
  // News from outside the region:
  /** The list of routers (global agents) has changed. It never becomes empty. */
  | { readonly kind: "globals"; readonly count: number }
  /** A router reports wrong or invalid rows of this region. Null stands for the region's heartbeat row. */
  | { readonly kind: "doubts"; readonly apps: readonly (string | null)[] }
  /** Many apps have vanished at once, and an operator confirms that they may be removed from the index. */
  | { readonly kind: "confirm-withdrawals" };

export type PublisherEffect =
  // Work for the driver, with the inputs that report its result:
  /** Sends index rows to a router. Expects `sent` or `send-failed`. */
  | Extract<OutboxEffect, { kind: "send" }>
  /** Expects `heartbeat-failed` after a failure, and nothing otherwise. */
  | { readonly kind: "heartbeat"; readonly to: number; readonly beat: Heartbeat }
  /** Requests checksums for `count` parts. Expects `sums` or `index-failed`. */
  | { readonly kind: "read-sums"; readonly to: number; readonly count: number }
  /** Requests the rows of some parts. Expects `index` or `index-failed`. */
  | { readonly kind: "read-index"; readonly to: number; readonly parts: IndexParts }
  /** Requests the region's last heartbeat. Expects `standing` or `standing-failed`. */
  | { readonly kind: "read-standing"; readonly to: number }
  | { readonly kind: "wake"; readonly afterMs: number; readonly timer: PublisherTimer }
  // Notifications, which have no result:
  /** This agent has started or stopped publishing. */
  | { readonly kind: "role"; readonly publishing: boolean }
  /** The schema's definition of an app fails on this app's data. The app's index row stays unchanged until a fix. */
  | { readonly kind: "unreadable"; readonly app: string }
  /**
   * Reports for the operator:
   * - `held`: a mass removal of apps is waiting for confirmation.
   * - `repair`: an audit has found wrong rows.
   * - `refused`: an app is not published, because the region has too many apps.
   */
  | Extract<SummaryEffect, { kind: "held" | "repair" | "refused" }>;

/**
 * One agent's publishing counters. Summed over the region's agents, they are an upper bound on the rows that the index
 * has received.
 */
export interface PublisherCounts extends Omit<SummaryCounts, "suppressed"> {
  /** Rows that a router has acknowledged. */
  readonly published: number;
  /** Rows of unanswered messages. They may have been written, and are sent again, possibly to another router. */
  readonly unanswered: number;
  /** Rows that are being sent. */
  readonly waiting: number;
  /** Audits that have compared the whole index. */
  readonly audits: number;
}
