/**
 * Decides what an audit reads. It compares sums first, and then reads the differing parts in rounds, so that a slow link or a failed
 * request costs one round and not the audit. One request is under way at a time.
 *
 *   idle ──► sums ──equal──► idle
 *             └──some differ──► rows of some parts ──► of the next ones … ──► idle
 */
import { INDEX_PARTS_MAX, type IndexParts } from "@patina/base";
import type { Summary } from "../summary.js";
import type { BorderConfig } from "./config.js";
import type { BorderEffect, IndexSums } from "./messages.js";

export type AuditRequest = Extract<BorderEffect, { kind: "read-sums" | "read-index" }>;

export class AuditRounds {
  readonly #config: BorderConfig;
  /** What is still to read. */
  #rounds: IndexParts[] = [];
  #underWay: AuditRequest | undefined;
  /** The summary's sums when those of the router were requested. */
  #sums: readonly number[] = [];
  /** The router's rows at the last audit. A border that has lost sight of its apps must still read in small parts. */
  #indexed = 0;
  /** Audits that have compared the whole index. */
  finished = 0;

  constructor(config: BorderConfig) {
    this.#config = config;
  }

  get underWay(): AuditRequest | undefined {
    return this.#underWay;
  }

  get hasRounds(): boolean {
    return this.#rounds.length > 0;
  }

  /** The next round, or the start of a new audit. */
  request(to: number, summary: Summary): AuditRequest {
    const [parts] = this.#rounds;
    if (parts !== undefined) return (this.#underWay = { kind: "read-index", to, parts });
    const wanted = Math.max(1, summary.appCount, this.#indexed) / this.#config.rowsPerPart;
    const count = Math.min(INDEX_PARTS_MAX, 2 ** Math.max(0, Math.ceil(Math.log2(wanted))));
    this.#sums = summary.sums(count);
    return (this.#underWay = { kind: "read-sums", to, count });
  }

  /** Returns the parts that differ; undefined if that is not known. */
  onSums(theirs: IndexSums, summary: Summary): IndexParts | undefined {
    const [before, count] = [this.#sums, this.#sums.length];
    [this.#underWay, this.#sums] = [undefined, []];
    this.#indexed = theirs.rows;
    const { rowsPerRound } = this.#config;
    // The parts are far too large to read, so the next request asks for more of them.
    if (theirs.rows / count > rowsPerRound && count < INDEX_PARTS_MAX) return undefined;
    // A row that was published meanwhile may or may not have arrived before the router answered.
    const wanted = summary.sums(count).flatMap((sum, part) => {
      return theirs.sums[part] === sum || theirs.sums[part] === before[part] ? [] : part;
    });
    const perRound = Math.ceil((rowsPerRound * count) / Math.max(1, theirs.rows, summary.appCount));
    for (let at = 0; at < wanted.length; at += perRound) {
      this.#rounds.push({ count, wanted: wanted.slice(at, at + perRound) });
    }
    if (wanted.length === 0) this.finished++;
    return { count, wanted };
  }

  /** False if the round was forgotten meanwhile. */
  onRows(): boolean {
    this.#underWay = undefined;
    if (!this.hasRounds) return false;
    this.#rounds.shift();
    if (this.#rounds.length === 0) this.finished++;
    return true;
  }

  /** The round is repeated. */
  onFailed(): void {
    this.#underWay = undefined;
  }

  /** The publisher has changed, so what differed before means nothing. */
  forget(): void {
    this.#rounds = [];
  }
}
