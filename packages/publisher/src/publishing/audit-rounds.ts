/**
 * Plans the requests of an audit, in which a region's publisher checks that the global index lists the region's apps
 * correctly. The rows are divided into parts by a hash of the app's name. The audit first compares each part's checksum
 * with a router's, and then reads the differing parts in several rounds. A slow connection or a failed request
 * therefore costs one round rather than the whole audit. Only one request is in flight at a time.
 *
 *   idle ──► checksums ──equal──► idle
 *                └──some differ──► rows of some parts ──► of the next ones … ──► idle
 */
import { INDEX_PARTS_MAX, type IndexParts } from "@patina/base";
import type { Summary } from "../summary.ts";
import type { PublisherConfig } from "./config.ts";
import type { PublisherEffect, IndexSums } from "./messages.ts";

export type AuditRequest = Extract<PublisherEffect, { kind: "read-sums" | "read-index" }>;

function roundUpToPowerOfTwo(value: number): number {
  return 2 ** Math.max(0, Math.ceil(Math.log2(value)));
}

export class AuditRounds {
  readonly #config: PublisherConfig;
  /** What each remaining round will read. `{ count: 16, wanted: [3, 9] }` means parts 3 and 9 out of 16. */
  #rounds: IndexParts[] = [];
  #underWay: AuditRequest | undefined;
  /** The publisher's own checksums at the time when it requested the router's. */
  #sumsAtRequest: readonly number[] = [];
  /**
   * The router's row count at the last audit. It keeps the parts small even if the publisher suddenly sees few apps.
   */
  #indexedRowCount = 0;
  /** The number of audits that have compared the whole index. */
  finished = 0;

  constructor(config: PublisherConfig) {
    this.#config = config;
  }

  get requestInFlight(): AuditRequest | undefined {
    return this.#underWay;
  }

  get hasRounds(): boolean {
    return this.#rounds.length > 0;
  }

  /**
   * The request for the next round, or for the start of a new audit. `to` is the router's position in the region's
   * order of preference, and `summary` is the publisher's own list of the region's apps.
   */
  startNextRequest(to: number, summary: Summary): AuditRequest {
    const [parts] = this.#rounds;
    this.#underWay = parts === undefined ? this.#startAudit(to, summary) : { kind: "read-index", to, parts };
    return this.#underWay;
  }

  #startAudit(to: number, summary: Summary): AuditRequest {
    const rowCount = Math.max(1, summary.appCount, this.#indexedRowCount);
    // For example, 1000 rows at 64 rows per part need 15.6 parts, and so get 16.
    const count = Math.min(INDEX_PARTS_MAX, roundUpToPowerOfTwo(rowCount / this.#config.rowsPerPart));
    this.#sumsAtRequest = summary.sums(count);
    return { kind: "read-sums", to, count };
  }

  /**
   * Handles the router's checksums. Returns the parts that differ, or undefined if the checksums have to be requested
   * again.
   */
  onSums(routerSums: IndexSums, summary: Summary): IndexParts | undefined {
    const sumsAtRequest = this.#sumsAtRequest;
    const count = this.#sumsAtRequest.length;
    this.#underWay = undefined;
    this.#sumsAtRequest = [];
    this.#indexedRowCount = routerSums.rows;
    const isPartTooLarge = routerSums.rows / count > this.#config.rowsPerRound;
    // If even one part is too large for a round, start again. With the row count just saved, the parts will be smaller.
    if (isPartTooLarge && count < INDEX_PARTS_MAX) return undefined;
    // Accept the old checksum too, because a row that was published meanwhile may not have reached the router in time.
    const wanted = summary.sums(count).flatMap((sum, part) => {
      const routerSum = routerSums.sums[part];
      const isInSync = routerSum === sum || routerSum === sumsAtRequest[part];
      return isInSync ? [] : part;
    });
    if (wanted.length === 0) this.finished++;
    else this.#planRounds({ count, wanted }, Math.max(1, routerSums.rows, summary.appCount));
    return { count, wanted };
  }

  /** Splits the differing parts into rounds of about `rowsPerRound` rows each. */
  #planRounds({ count, wanted }: IndexParts, rowsInAllParts: number): void {
    const partsPerRound = Math.ceil((this.#config.rowsPerRound * count) / rowsInAllParts);
    for (let at = 0; at < wanted.length; at += partsPerRound) {
      this.#rounds.push({ count, wanted: wanted.slice(at, at + partsPerRound) });
    }
  }

  /** Returns false if `discardRemaining` was called while the round's request was in flight. */
  tryCompleteRound(): boolean {
    this.#underWay = undefined;
    if (!this.hasRounds) return false;
    this.#rounds.shift();
    if (this.#rounds.length === 0) this.finished++;
    return true;
  }

  /** Handles a failed request, which the next call of `startNextRequest` repeats. */
  onFailed(): void {
    this.#underWay = undefined;
  }

  /** Call it when the publisher changes, because the differences found earlier are no longer meaningful. */
  discardRemaining(): void {
    this.#rounds = [];
  }
}
