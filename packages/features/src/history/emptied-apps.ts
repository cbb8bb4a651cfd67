/**
 * Finds the apps of this region that have recently lost their last endpoint. It reads each change of the journal once, either when
 * somebody asks or in the background after many changes, so no write waits for it.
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
  readonly isInDemand: (app: string) => boolean;
}

const LIMITS = { changesPerQuestion: 100_000, changesPerStep: 200, apps: EMPTIED_APPS_MAX };
/** A question can read this many changes without a noticeable delay. */
const UNREAD_CHANGES_MAX = 1000;
/** After a shorter gap, an agent still learns the true time of every deletion that it has missed. */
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
  /** Apps that have lost an endpoint and gained none since, in the order in which that was read. */
  readonly #losses = new Map<string, Loss>();
  #readUpTo = 0;
  #lastRead: string | undefined;
  /** Because of a limit, losses up to this time may be missing. */
  #incompleteUntilMs = -Infinity;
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
    // The journal uses its numbers again after it has dropped unsaved changes, or has pruned all of them.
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
      [this.#readUpTo, this.#lastRead] = [to, this.#changeAt(to)];
      await slices.next();
    }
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
      if (++rowsRead < changesPerStep) continue;
      rowsRead = 0;
      await slices.next();
    }
  }

  #changeAt(number: number): string {
    return JSON.stringify(this.#journal.changesOfAll(0, number, number));
  }

  /** The skipped changes may have emptied further apps, and may have given endpoints back to the known ones. */
  #skipTo(start: number, sinceMs: number): void {
    const [oldest] = this.#journal.changesOfAll(sinceMs, start - 1, start - 1);
    this.#incompleteUntilMs = Math.max(this.#incompleteUntilMs, oldest?.at ?? -Infinity);
    for (const loss of this.#losses.values()) delete loss.isEmptied;
  }

  #add(change: AppChange): void {
    const { app, at, to } = change;
    if (change.from === null && !this.#losses.has(app)) return;
    const { startedState } = this.#options;
    const effect = effectOnEndpoint(change, startedState);
    if (effect === undefined || appNameProblem(app) !== undefined) return;
    const before = this.#losses.get(app);
    this.#losses.delete(app);
    if (isEndpoint(to, startedState)) return;
    const isSameDeploy = before !== undefined && at - before.atMs <= DEPLOY_PAUSE_MS;
    const machines = countEffect(isSameDeploy ? before.machines : NONE_CHANGED, effect);
    this.#losses.set(app, { machines, atMs: Math.max(at, before?.atMs ?? at) });
    if (this.#losses.size > this.#limits.apps) this.#dropOldest();
  }

  /** Drops a tenth at once, because each walk from the start of a map also passes its deleted entries. */
  #dropOldest(): void {
    for (const [app, { atMs }] of this.#losses) {
      if (this.#losses.size <= this.#limits.apps * 0.9) return;
      this.#losses.delete(app);
      this.#incompleteUntilMs = Math.max(this.#incompleteUntilMs, atMs);
    }
  }
}
