/**
 * Finds this region's "emptied" apps, which have recently lost their last endpoint, for `patina status`. The finder
 * reads the journal, the agent's numbered history of machine changes. Each read continues where the previous read
 * stopped. Reads happen on request or in the background, so they are never part of a write.
 */
import { type Answer, type Api, EMPTIED_APPS_MAX } from "@patina/contract";
import { isEndpoint } from "@patina/endpoints";
import { EMPTIED_SHOWN_MS } from "@patina/health";
import { Slices } from "@patina/system";
import { EndpointLosses, type Loss } from "./endpoint-losses.ts";
import type { HistoryJournal } from "./journal.ts";

export interface EmptiedOptions {
  /** The `state` that a machine needs to be an endpoint. Undefined if any state will do. */
  readonly startedState: string | undefined;
  /** Whether any client is subscribed to the app. */
  readonly isInDemand: (app: string) => boolean;
}

/** One read covers at most the latest `changesPerQuestion` changes, and lets other work run between its steps. */
const LIMITS = { changesPerQuestion: 100_000, changesPerStep: 200, apps: EMPTIED_APPS_MAX };
/** A request can read this many changes without a noticeable delay. */
const UNREAD_CHANGES_MAX = 1000;
/** A gap is a period that the journal missed. After a shorter gap, the agent still learns each deletion's time. */
const HARMLESS_GAP_MS = 180_000;

export class EmptiedAppFinder {
  readonly #journal: HistoryJournal;
  readonly #options: EmptiedOptions;
  readonly #limits: typeof LIMITS;
  /** The candidates: apps that have lost an endpoint and gained none since. They may still have other endpoints. */
  readonly #losses: EndpointLosses;
  /** The sequence number of the last journal change that has been read. */
  #readUpTo = 0;
  /** The last change that was read, as JSON. If change number `#readUpTo` now differs, its number was reused. */
  #lastReadJson: string | undefined;
  /** The read in progress, which concurrent callers share. */
  #reading: Promise<void> | undefined;

  constructor(journal: HistoryJournal, options: EmptiedOptions, limits = LIMITS) {
    this.#journal = journal;
    this.#options = options;
    this.#limits = limits;
    this.#losses = new EndpointLosses(options.startedState, limits.apps);
  }

  /**
   * Reads the journal if many changes are unread. Call this regularly. Otherwise, after 10,000 apps have stopped, the
   * next `patina status` would have to read all those changes, and would time out.
   */
  async readAhead(nowMs: number): Promise<void> {
    if (this.#journal.sequence.last - this.#readUpTo > UNREAD_CHANGES_MAX)
      await this.#startOrJoinRead(nowMs - EMPTIED_SHOWN_MS);
  }

  async find(nowMs: number): Promise<Answer<Api["listEmptiedApps"]>> {
    const sinceMs = nowMs - EMPTIED_SHOWN_MS;
    await this.#reading; // A read in progress may miss the latest changes, so let it finish, and then read again.
    await this.#startOrJoinRead(sinceMs);
    const apps = [];
    for (const [app, { machines, atMs, endpointsLeft }] of this.#losses.byApp) {
      if (atMs >= sinceMs && endpointsLeft === "none")
        apps.push({ app, agoMs: Math.max(0, nowMs - atMs), inDemand: this.#options.isInDemand(app), ...machines });
    }
    // `coveredMs` says how far back the journal is complete, so that a router can prefer the agent that knows most.
    const gap = this.#journal.gaps().findLast(({ from, to }) => to - from > HARMLESS_GAP_MS);
    const coveredMs = nowMs - Math.max(sinceMs, this.#journal.completeSinceMs, gap?.to ?? 0);
    // `isWhole` is false if the finder has skipped changes or dropped apps because of `LIMITS`.
    return { apps, isWhole: this.#losses.isCompleteSince(sinceMs), coveredMs };
  }

  async #startOrJoinRead(sinceMs: number): Promise<void> {
    const reading = this.#reading ?? this.#catchUp(sinceMs).finally(() => (this.#reading = undefined));
    this.#reading = reading;
    await reading;
  }

  async #catchUp(sinceMs: number): Promise<void> {
    const slices = new Slices();

    // 1. Choose where to start. If too many changes are unread, the oldest are skipped.
    const { first, last } = this.#journal.sequence;
    this.#restartIfNumbersWereReused();
    const firstUnread = this.#readUpTo + 1;
    const firstWithinLimit = last - this.#limits.changesPerQuestion + 1;
    const start = Math.max(first, firstUnread, firstWithinLimit);
    if (start > firstUnread) this.#noteSkippedChanges(start - 1, sinceMs);

    // 2. Collect the candidates from the new changes.
    const { changesPerStep } = this.#limits;
    for (let from = start; from <= last; from += changesPerStep) {
      this.#applyChanges(from, Math.min(last, from + changesPerStep - 1), sinceMs);
      await slices.yieldToRequests();
    }

    // 3. Forget expired candidates, and check whether each unchecked candidate has an endpoint left.
    let rowsSincePause = 0;
    for (const [app, loss] of this.#losses.byApp) {
      const isExpired = loss.atMs < sinceMs;
      if (isExpired) this.#losses.byApp.delete(app);
      if (isExpired || loss.endpointsLeft !== "unchecked") continue;
      const machinesRead = this.#checkEndpointsLeft(app, loss);
      rowsSincePause += machinesRead + 1; // The app itself counts as a row, since it may have no machines.
      if (rowsSincePause < changesPerStep) continue;
      rowsSincePause = 0;
      await slices.yieldToRequests();
    }
  }

  /**
   * Starts over if the journal has reused sequence numbers, as it does after a rollback or after pruning everything.
   */
  #restartIfNumbersWereReused(): void {
    if (this.#changeAsJson(this.#readUpTo) === this.#lastReadJson) return;
    this.#losses.byApp.clear();
    this.#readUpTo = 0;
  }

  /** Records that changes were skipped. They may have emptied further apps, or given a candidate an endpoint again. */
  #noteSkippedChanges(lastSkippedSeq: number, sinceMs: number): void {
    const [lastSkipped] = this.#journal.changesOfAllApps(sinceMs, lastSkippedSeq, lastSkippedSeq);
    // `lastSkipped` is undefined if the change was pruned or precedes `sinceMs`. The result then counts as complete.
    if (lastSkipped !== undefined) this.#losses.markIncompleteUntil(lastSkipped.at);
    for (const loss of this.#losses.byApp.values()) loss.endpointsLeft = "unchecked";
  }

  #applyChanges(firstSeq: number, lastSeq: number, sinceMs: number): void {
    // A new machine matters only if its app is a candidate. Without candidates, skip new rows, such as a bulk load's.
    const withNewRows = this.#losses.byApp.size > 0;
    const newestFirst = this.#journal.changesOfAllApps(sinceMs, firstSeq, lastSeq, withNewRows);
    for (const change of newestFirst.reverse()) this.#losses.apply(change);
    this.#lastReadJson = this.#changeAsJson(lastSeq);
    this.#readUpTo = lastSeq;
  }

  /** Sets `loss.endpointsLeft` from the app's current machines, and returns how many machines it had to read. */
  #checkEndpointsLeft(app: string, loss: Loss): number {
    let machinesRead = 0;
    loss.endpointsLeft = "none";
    for (const machine of this.#journal.machinesOf(app)) {
      machinesRead++;
      if (!isEndpoint(machine, this.#options.startedState)) continue;
      loss.endpointsLeft = "some";
      break;
    }
    return machinesRead;
  }

  #changeAsJson(seq: number): string {
    const sinceAnyTime = 0;
    return JSON.stringify(this.#journal.changesOfAllApps(sinceAnyTime, seq, seq));
  }
}
