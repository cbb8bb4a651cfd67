/**
 * Queues the rows that a region's publisher sends to the global index. The queue keeps only each app's latest row, so a
 * row that changes repeatedly during an outage is sent once. One message is in flight at a time. A failed message is
 * retried at the next router, with exponential backoff.
 *
 *   empty ──row──► sending ──answered──► sending the rest, or empty
 *                     └──failed──► waiting for the retry ──► sending
 */
import type { Hlc } from "@patina/base";
import type { PlacementClass } from "../rows.ts";
import type { PublisherConfig } from "./config.ts";

export interface SummaryRow {
  readonly app: string;
  /** Whether the app is `serving` or on `standby` in the region. Undefined removes the row. */
  readonly class: PlacementClass | undefined;
  /** The row's timestamp. In the index, the later row wins. */
  readonly highWater: Hlc;
}

/** The outbox does no I/O. Its caller answers `send` with `onSent` or `onSendFailed`, and `wake` with `onRetry`. */
export type OutboxEffect =
  /** `to` is a router's position in the region's order of preference. */
  | { readonly kind: "send"; readonly to: number; readonly rows: readonly SummaryRow[] }
  | { readonly kind: "wake"; readonly afterMs: number; readonly timer: { readonly kind: "retry" } };

export class Outbox {
  readonly #config: PublisherConfig;
  /** The number of routers. */
  #globals: number;
  readonly #waiting = new Map<string, SummaryRow>();
  #underWay: { readonly to: number; readonly rows: readonly SummaryRow[] } | undefined;
  #isRetrying = false;
  #preferred = 0;
  #failures = 0;
  /** The number of rows that routers have acknowledged. */
  rowsSent = 0;
  /** The number of rows in messages that got no response. */
  rowsUnanswered = 0;

  /** `globals` is the number of routers. With 0, nothing is queued. */
  constructor(config: PublisherConfig, globals: number) {
    this.#config = config;
    this.#globals = globals;
  }

  /** The number of rows that no router has acknowledged yet, including those in flight. */
  get size(): number {
    return this.#waiting.size;
  }

  apps(): Iterable<string> {
    return this.#waiting.keys();
  }

  /** True if the rows need more than one message, or the last message failed. */
  get hasBacklog(): boolean {
    return this.#waiting.size > this.#config.rowsPerPublish || this.#failures > 0;
  }

  /** Call it when the list of routers has changed. The next message goes to the first router, which is the best. */
  resetRouters(count: number): void {
    this.#globals = count;
    this.#preferred = 0;
  }

  /** The position of the router that gets the next message. */
  get preferredRouter(): number {
    return this.#preferred;
  }

  offer(row: SummaryRow): void {
    if (this.#globals > 0) this.#waiting.set(row.app, row);
  }

  /** The next message, if one may be sent now. */
  flush(): OutboxEffect[] {
    if (this.#waiting.size === 0 || this.#underWay !== undefined || this.#isRetrying) return [];
    const { rowsPerPublish, charsPerPublish } = this.#config;
    const rows: SummaryRow[] = [];
    let chars = 0;
    for (const row of this.#waiting.values()) {
      if (rows.length >= rowsPerPublish || chars >= charsPerPublish) break;
      rows.push(row);
      chars += row.app.length;
    }
    this.#underWay = { to: this.#preferred, rows };
    return [{ kind: "send", to: this.#preferred, rows }];
  }

  onSent(): OutboxEffect[] {
    const rows = this.#underWay?.rows ?? [];
    this.#underWay = undefined;
    this.#failures = 0;
    this.rowsSent += rows.length;
    // A row that was replaced while the message was in flight stays in the queue.
    for (const row of rows) if (this.#waiting.get(row.app) === row) this.#waiting.delete(row.app);
    return this.flush();
  }

  onSendFailed(): OutboxEffect[] {
    if (this.#underWay === undefined) return [];
    this.failOverFrom(this.#underWay.to);
    this.rowsUnanswered += this.#underWay.rows.length;
    this.#underWay = undefined;
    this.#isRetrying = true;
    const { retryMinMs, retryMaxMs } = this.#config;
    const doublings = Math.min(this.#failures, 10);
    const afterMs = Math.min(retryMaxMs, retryMinMs * 2 ** doublings);
    this.#failures++;
    return [{ kind: "wake", afterMs, timer: { kind: "retry" } }];
  }

  onRetry(): OutboxEffect[] {
    this.#isRetrying = false;
    return this.flush();
  }

  /** Moves on from a router that did not respond. A second failure at the same router does not skip the next one. */
  failOverFrom(to: number): void {
    if (to === this.#preferred) this.#preferred = (this.#preferred + 1) % Math.max(1, this.#globals);
  }
}
