/**
 * Renews the registrar's lease for one source of services, such as Docker. The lease tells the agent that the source's
 * rows are being kept up to date. Ten seconds after the last renewal, the agent treats those machines as unhealthy, so
 * a dead registrar cannot leave stale rows in traffic. Each renewal also carries a report of failing checks and other
 * problems. While the source cannot be read, the error is sent in place of each renewal.
 */
import { setTimeout as delay } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { PatinaClient } from "@patina/api/client";
import { messageOf, printable } from "@patina/base";
import { API } from "@patina/contract";
import { monotonicMs } from "@patina/system";
import { isRefusal } from "./refusal.ts";

const RENEW_EVERY_MS = 2000;
const ANSWER_WITHIN_MS = 4000;
/**
 * The agent's limits for a report. Further failing rows are left out of the report, further problems are replaced by a
 * line that counts them, and longer texts are truncated.
 */
const FAILING_MAX = 100;
const PROBLEMS_MAX = 20;
const TEXT_CHARS_MAX = 300;
/** The limit for the error of an unreadable source, which has to leave room for its remedy. */
const ERROR_CHARS_MAX = 1000;

export interface LeaseReport {
  /** The reason why each failing row is stopped, by row id. */
  readonly failing: Readonly<Record<string, string>>;
  readonly problems: readonly string[];
}

/** Builds a report within the limits. It is sorted, so the same facts always give the same report. */
export function leaseReportOf(failing: ReadonlyMap<string, string>, problems: Iterable<string>): LeaseReport {
  const ids = [...failing.keys()].sort().slice(0, FAILING_MAX);
  const lines = [...new Set([...problems].map((problem) => shortLine(problem)))].sort();
  const overflowLine = `${lines.length - PROBLEMS_MAX + 1} more problems are in the log of patina register`;
  return {
    failing: Object.fromEntries(ids.map((id) => [id, shortLine(failing.get(id) ?? "")])),
    problems: lines.length > PROBLEMS_MAX ? [...lines.slice(0, PROBLEMS_MAX - 1), overflowLine] : lines,
  };
}

/** Turns a text into one printable line within the limit, without cutting a surrogate pair in half. */
export function shortLine(text: string, charsMax = TEXT_CHARS_MAX): string {
  const line = printable(text.replaceAll(/\s+/g, " ").trim());
  return line.length <= charsMax ? line : `${line.slice(0, charsMax - 1).replace(/[\uD800-\uDBFF]$/, "")}…`;
}

export class Lease {
  readonly #client: PatinaClient;
  readonly #path: { readonly source: string };
  /** The report that each renewal sends. While it is undefined, the lease is not renewed. */
  #report: LeaseReport | undefined;
  /** Set while the source cannot be read. */
  #unreadable: { readonly error: string; readonly sinceMs: number } | undefined;
  #hasRequestedLease = false;
  /** The generation that the agent served at the last renewal. */
  #generation: number | undefined;
  #onRestore: () => void = () => undefined;
  /** Aborting this ends the pause before the next renewal. */
  #woken = new AbortController();

  constructor(client: PatinaClient, source: string) {
    this.#client = client;
    this.#path = { source };
  }

  /**
   * Like `renewWith`, but the first call waits until the agent has granted or rejected the lease, and throws if the
   * agent is unavailable. Rows that never had a lease would stay healthy forever if the registrar died.
   */
  async acquireAndRenewWith(report: LeaseReport): Promise<void> {
    if (!this.#hasRequestedLease) {
      await this.#send(report).catch((thrown: unknown) => {
        if (!isRefusal(thrown)) throw thrown; // If the agent rejects the lease, the next renewal reports that.
      });
    }
    this.#hasRequestedLease = true;
    this.renewWith(report);
  }

  /** Sets the function to call when a renewal shows that the region was restored. */
  onRestore(listener: () => void): void {
    this.#onRestore = listener;
  }

  /** Sets the report for the following renewals. */
  renewWith(report: LeaseReport): void {
    this.#unreadable = undefined;
    if (isDeepStrictEqual(report, this.#report)) return;
    this.#report = report;
    this.#woken.abort();
  }

  /** Suspends the renewals while the rows may be out of date. `sourceError` is set if the source is at fault. */
  suspend(sourceError: string | undefined): void {
    this.#report = undefined;
    const sinceMs = this.#unreadable?.sinceMs ?? monotonicMs();
    if (this.#unreadable === undefined && sourceError !== undefined) this.#woken.abort();
    this.#unreadable = sourceError === undefined ? undefined : { error: sourceError, sinceMs };
  }

  /**
   * Renews the lease until `stop`, and calls `onRenewal` after each attempt, with the reason if it failed. The lease is
   * not released at the end, so that a quick restart drops no traffic.
   */
  async run(stop: AbortSignal, onRenewal: (failure: string | undefined) => void): Promise<void> {
    stop.addEventListener("abort", () => this.#woken.abort());
    while (!stop.aborted) {
      this.#woken = new AbortController();
      const { signal } = this.#woken;
      const pause = delay(RENEW_EVERY_MS, undefined, { signal }).catch(() => undefined); // A new report ends the pause.
      if (this.#report !== undefined) onRenewal(await this.#send(this.#report).then(() => undefined, messageOf));
      else await this.#reportUnreadableSource();
      await pause;
    }
  }

  async #reportUnreadableSource(): Promise<void> {
    if (this.#unreadable === undefined) return;
    const { error, sinceMs } = this.#unreadable;
    const body = { error: shortLine(error, ERROR_CHARS_MAX), seconds: Math.floor((monotonicMs() - sinceMs) / 1000) };
    const request = { path: this.#path, body, timeoutMs: ANSWER_WITHIN_MS };
    // A failure does not matter, because the log has the error anyway.
    await this.#client.call(API.reportUnreadableSource, request).catch(() => undefined);
  }

  async #send(body: LeaseReport): Promise<void> {
    const request = { path: this.#path, body, timeoutMs: ANSWER_WITHIN_MS };
    const { generation = this.#generation } = await this.#client.call(API.renewRegistrar, request);
    if (this.#generation !== undefined && generation !== this.#generation) this.#onRestore();
    this.#generation = generation;
  }

  async end(): Promise<void> {
    await this.#client.call(API.forgetRegistrar, { path: this.#path });
  }
}
