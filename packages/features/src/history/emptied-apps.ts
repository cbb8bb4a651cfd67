/**
 * Finds this region's "emptied" apps, which are those that have recently lost their last endpoint, so that `patina
 * status` can report them. It works from the journal, the agent's local history of machine changes. Each change is read
 * once, either on request or in the background after many changes, so writes never wait for this.
 */
import { appNameProblem } from "@patina/base";
import { type Answer, type Api, EMPTIED_APPS_MAX } from "@patina/contract";
import {
  type ChangedMachines,
  countEffect,
  DEPLOY_PAUSE_MS,
  effectOnEndpoint,
  isEndpoint,
  NONE_CHANGED,
} from "@patina/endpoints";
import { EMPTIED_SHOWN_MS } from "@patina/health";
import { Slices } from "@patina/system";
import type { AppChange, HistoryJournal } from "./journal.js";

export interface EmptiedOptions {
  readonly startedState: string | undefined;
  /** Whether any client is subscribed to the app. */
  readonly isInDemand: (app: string) => boolean;
}

const LIMITS = { changesPerQuestion: 100_000, changesPerStep: 200, apps: EMPTIED_APPS_MAX };
/** A request can read this many changes without a noticeable delay. */
const UNREAD_CHANGES_MAX = 1000;
/** A shorter gap in the journal is harmless, because the agent still learns the true time of each missed deletion. */
const HARMLESS_GAP_MS = 180_000;

interface Loss {
  readonly machines: ChangedMachines;
  readonly atMs: number;
  /** Undefined until the app's remaining machines have been looked up. */
  isEmptied?: boolean;
}

export class EmptiedAppFinder {
  readonly #journal: HistoryJournal;
  readonly #options: EmptiedOptions;
  readonly #limits: typeof LIMITS;
  /** Apps that have lost an endpoint and gained none since, in the order in which the losses were read. */
  readonly #losses = new Map<string, Loss>();
  /** The sequence number of the last journal change that has been read. */
  #readUpTo = 0;
  /** The change with the number `#readUpTo`, as JSON. It shows whether the journal has since reused that number. */
  #lastRead: string | undefined;
  /** Losses up to this time may be missing, because a limit was reached. */
  #incompleteUntilMs = -Infinity;
  /** The read in progress, which concurrent callers share. */
  #reading: Promise<void> | undefined;

  constructor(journal: HistoryJournal, options: EmptiedOptions, limits = LIMITS) {
    this.#journal = journal;
    this.#options = options;
    this.#limits = limits;
  }

  /** Call this regularly. Otherwise the first `patina status` after 10,000 apps have stopped would time out while they are read. */
  async readAhead(nowMs: number): Promise<void> {
    if (this.#journal.sequence.last - this.#readUpTo > UNREAD_CHANGES_MAX) await this.#read(nowMs - EMPTIED_SHOWN_MS);
  }

  async find(nowMs: number): Promise<Answer<Api["listEmptiedApps"]>> {
    const sinceMs = nowMs - EMPTIED_SHOWN_MS;
    await this.#reading; // A read that is under way does not include the latest changes.
    await this.#read(sinceMs);
    const apps = [];
    for (const [app, { machines, atMs, isEmptied }] of this.#losses) {
      if (atMs >= sinceMs && isEmptied === true)
        apps.push({ app, agoMs: Math.max(0, nowMs - atMs), inDemand: this.#options.isInDemand(app), ...machines });
    }
    // `coveredMs` says how far back the journal is complete, so that a router can prefer the agent that knows most.
    const gap = this.#journal.gaps().findLast(({ from, to }) => to - from > HARMLESS_GAP_MS);
    const coveredMs = nowMs - Math.max(sinceMs, this.#journal.completeSinceMs, gap?.to ?? 0);
    return { apps, isWhole: this.#incompleteUntilMs < sinceMs, coveredMs };
  }

  async #read(sinceMs: number): Promise<void> {
    await (this.#reading ??= this.#catchUp(sinceMs).finally(() => (this.#reading = undefined)));
  }

  async #catchUp(sinceMs: number): Promise<void> {
    const { changesPerQuestion, changesPerStep } = this.#limits;
    const slices = new Slices();
    const { first, last } = this.#journal.sequence;
    // Start again if the journal has reused its numbers, as it does after dropping unsaved changes or pruning all
    // changes.
    if (this.#changeAt(this.#readUpTo) !== this.#lastRead) {
      this.#losses.clear();
      this.#readUpTo = 0;
    }
    const start = Math.max(first, this.#readUpTo + 1, last - changesPerQuestion + 1);
    if (start > this.#readUpTo + 1) this.#skipTo(start, sinceMs);
    for (let from = start; from <= last; from += changesPerStep) {
      const to = Math.min(last, from + changesPerStep - 1);
      // A new row matters only to an app that has lost an endpoint, so a bulk load is mostly skipped.
      const changes = this.#journal.changesOfAll(sinceMs, from, to, this.#losses.size > 0);
      for (const change of changes.reverse()) this.#add(change);
      const lastRead = this.#changeAt(to);
      this.#readUpTo = to;
      this.#lastRead = lastRead;
      await slices.next();
    }
    // For each new loss, check whether the app has any endpoint left.
    let rowsRead = 0;
    for (const [app, loss] of this.#losses) {
      if (loss.atMs < sinceMs) this.#losses.delete(app);
      if (loss.atMs < sinceMs || loss.isEmptied !== undefined) continue;
      loss.isEmptied = true;
      for (const machine of this.#journal.machinesOf(app)) {
        rowsRead++;
        loss.isEmptied = !isEndpoint(machine, this.#options.startedState);
        if (!loss.isEmptied) break;
      }
      // Let other work run after each step's worth of rows. The app itself counts as a row, since it may have no
      // machines.
      if (++rowsRead < changesPerStep) continue;
      rowsRead = 0;
      await slices.next();
    }
  }

  #changeAt(number: number): string {
    return JSON.stringify(this.#journal.changesOfAll(0, number, number));
  }

  /** Records that changes were skipped. They may have emptied further apps, or given known ones an endpoint again. */
  #skipTo(start: number, sinceMs: number): void {
    const [lastSkipped] = this.#journal.changesOfAll(sinceMs, start - 1, start - 1);
    this.#incompleteUntilMs = Math.max(this.#incompleteUntilMs, lastSkipped?.at ?? -Infinity);
    for (const loss of this.#losses.values()) delete loss.isEmptied;
  }

  /** Applies one change to `#losses`. `from` is null for a new row, and `to` is null for a deleted one. */
  #add(change: AppChange): void {
    const { app, at, to } = change;
    if (change.from === null && !this.#losses.has(app)) return;
    const { startedState } = this.#options;
    const effect = effectOnEndpoint(change, startedState);
    if (effect === undefined || appNameProblem(app) !== undefined) return;
    const before = this.#losses.get(app);
    // If the machine is now an endpoint, the loss is over. Otherwise, the loss is added again as the newest entry.
    this.#losses.delete(app);
    if (isEndpoint(to, startedState)) return;
    const isSameDeploy = before !== undefined && at - before.atMs <= DEPLOY_PAUSE_MS;
    const machines = countEffect(isSameDeploy ? before.machines : NONE_CHANGED, effect);
    this.#losses.set(app, { machines, atMs: Math.max(at, before?.atMs ?? at) });
    if (this.#losses.size > this.#limits.apps) this.#dropOldest();
  }

  /**
   * Drops the oldest tenth at once, because iterating from the start of a `Map` also has to pass its deleted entries.
   */
  #dropOldest(): void {
    for (const [app, { atMs }] of this.#losses) {
      if (this.#losses.size <= this.#limits.apps * 0.9) return;
      this.#losses.delete(app);
      this.#incompleteUntilMs = Math.max(this.#incompleteUntilMs, atMs);
    }
  }
}
