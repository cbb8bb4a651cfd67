/** What a border is told, and what it has its driver do. */
import type { Hlc, IndexParts } from "@patina/base";
import type { PlacementClass, SummaryCounts, SummaryEffect, SummaryTimer } from "../summary.js";
import type { OutboxEffect } from "./outbox.js";
import type { PublishedHeartbeat } from "./publisher-failover.js";

export interface IndexedRow {
  readonly app: string;
  /** Undefined for a removed row. */
  readonly class: PlacementClass | undefined;
  readonly generation: number;
  readonly highWater: Hlc;
}

export interface Heartbeat {
  readonly highWater: Hlc;
  /** The URLs of the region's agents, this one first. */
  readonly apis: readonly string[];
  readonly agents: number;
  /** Including those beyond the limit, which the index lacks. */
  readonly apps: number;
}

/** What a router's map has of this region. */
export interface IndexSums {
  readonly rows: number;
  /** By part; null for a part that must be read. */
  readonly sums: readonly (number | null)[];
}

export type Deadline = "look" | "role" | "heartbeat" | "audit";

export type BorderTimer =
  | { readonly kind: "retry" }
  /** `atMs` identifies the timer, since an earlier one may have replaced it. */
  | { readonly kind: Deadline; readonly atMs: number }
  | { readonly kind: "summary"; readonly timer: SummaryTimer };

export type BorderInput =
  | { readonly kind: "start" }
  /** Rows of these apps have changed in the region. */
  | { readonly kind: "touched"; readonly apps: readonly string[] }
  /** Examines some of the touched apps now. A driver with spare time may repeat this input. */
  | { readonly kind: "look" }
  /** The region's members, their states, or its schema may have changed. */
  | { readonly kind: "region-changed" }
  | { readonly kind: "wake"; readonly timer: BorderTimer }
  | { readonly kind: "sent" }
  | { readonly kind: "send-failed" }
  /** Undefined: the global agent is of a release without sums. */
  | { readonly kind: "sums"; readonly sums: IndexSums }
  /** The region's rows in the index, as requested. Rows of other parts are ignored. */
  | { readonly kind: "index"; readonly rows: readonly IndexedRow[] }
  | { readonly kind: "index-failed" }
  | { readonly kind: "heartbeat-failed"; readonly to: number }
  /** The region's last heartbeat at the global tier, as requested; undefined without one. */
  | { readonly kind: "standing"; readonly standing: PublishedHeartbeat | undefined }
  | { readonly kind: "standing-failed"; readonly to: number }
  /** The list of global agents has changed. It never becomes empty, and an empty one never changes. */
  | { readonly kind: "globals"; readonly count: number }
  /** A router reports wrong or invalid rows of this region; null is the region's own row. */
  | { readonly kind: "doubts"; readonly apps: readonly (string | null)[] }
  /** An operator confirms that the apps whose removal is held are gone. */
  | { readonly kind: "confirm-withdrawals" };

/** `to` is the number of a global agent. */
export type BorderEffect =
  /** Expects `sent` or `send-failed`. */
  | Extract<OutboxEffect, { kind: "send" }>
  /** Expects `heartbeat-failed` after a failure, and nothing otherwise. */
  | { readonly kind: "heartbeat"; readonly to: number; readonly beat: Heartbeat }
  /** Expects `sums` or `index-failed`. `count`: of parts. */
  | { readonly kind: "read-sums"; readonly to: number; readonly count: number }
  /** Expects `index` or `index-failed`. Without `parts`, it asks for all rows. */
  | { readonly kind: "read-index"; readonly to: number; readonly parts: IndexParts }
  /** Expects `standing` or `standing-failed`. */
  | { readonly kind: "read-standing"; readonly to: number }
  | { readonly kind: "wake"; readonly afterMs: number; readonly timer: BorderTimer }
  | { readonly kind: "role"; readonly publishing: boolean }
  /** The app's published row stays unchanged until its data, or the schema's definition of an app, is corrected. */
  | { readonly kind: "unreadable"; readonly app: string }
  | Extract<SummaryEffect, { kind: "held" | "repair" | "refused" }>;

/** The index never receives more rows than these counts of all borders of the region add up to. */
export interface BorderCounts extends Omit<SummaryCounts, "suppressed"> {
  /** Rows that arrived. */
  readonly published: number;
  /** Rows of unanswered messages. They may have been written, and are sent again, possibly to another global agent. */
  readonly unanswered: number;
  /** Rows that are being sent. */
  readonly waiting: number;
  /** Audits that have compared the whole index. */
  readonly audits: number;
}
