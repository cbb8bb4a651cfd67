/**
 * The DNS server has its own thread, which answers from a cache of names such as `web.internal`. This class runs on the
 * main thread, and keeps that cache correct. It collects updates, and `flush` sends them. A name has two states:
 *
 * - Current (after `markCurrentIfLatest`): the DNS thread serves the name by itself, until the name expires or `web`
 *   changes.
 * - Outdated (after `invalidate`): each query has to ask the main thread, which may be waiting for the disk. A
 *   background refresh therefore makes the name current again as soon as possible.
 */
import type { View } from "@patina/view";
import { NameExpiry } from "./name-expiry.js";
import { NameUpdates } from "./name-updates.js";
import type { SentMeaning, ToDnsThread } from "./protocol.js";
import type { PublishedName, PublishedNames } from "./published-names.js";
import { RefreshScheduler } from "./refresh-scheduler.js";
import type { Bytes } from "./wire.js";

export interface NameSyncOptions {
  /** The agent's cache of subscribed apps. */
  readonly view: View;
  /** The view's clock. */
  readonly nowMs: () => number;
  readonly send: (message: ToDnsThread) => void;
}

export class NameSync {
  readonly #options: NameSyncOptions;
  readonly #names: PublishedNames;
  readonly #refreshes: RefreshScheduler;
  readonly #expiry = new NameExpiry();
  readonly #unsent = new NameUpdates();
  #regionsAtLastFlush: View["regions"];
  /** True while a flush is scheduled or running, so that `#flushSoon` does not schedule another. */
  #isFlushDue = false;
  #isClosed = false;

  /** `refresh` resolves a queued name again. */
  constructor(options: NameSyncOptions, names: PublishedNames, refresh: (name: PublishedName) => void) {
    this.#options = options;
    this.#names = names;
    this.#regionsAtLastFlush = options.view.regions;
    this.#refreshes = new RefreshScheduler(options.nowMs, refresh, () => this.#flushSoon());
  }

  /** Sends a newly resolved name with its meaning, such as a list of machines. */
  add(name: PublishedName, meaning: SentMeaning): void {
    this.#unsent.setMeaning(name.key, meaning);
    this.markCurrentIfLatest(name);
  }

  /** If the name was not resolved from its apps' latest snapshots (`dependencies`), it becomes outdated instead. */
  markCurrentIfLatest(name: PublishedName): void {
    const nowMs = this.#options.nowMs();
    // For a moment after a very large app changes, the view still returns the previous snapshot. That is good enough
    // for the queries that are waiting now, but must not be served from the cache afterwards.
    if (!name.dependencies.every((snapshot) => snapshot.isLatest(nowMs))) return this.invalidate(name);
    this.#refreshes.delete(name);
    this.#expiry.set(name, Math.min(...name.dependencies.map(({ expiresAtMs }) => expiresAtMs)));
    this.#setState(name, "current");
  }

  /** Marks a name as outdated. The refresh is only queued, because the app's change may still be half applied. */
  invalidate(name: PublishedName): void {
    this.#refreshes.add(name);
    this.#expiry.delete(name);
    this.#setState(name, "outdated");
  }

  /** Marks a name as outdated now, but queues its refresh only at `atMs`. */
  retryAt(name: PublishedName, atMs: number): void {
    this.#setState(name, "outdated");
    this.#expiry.set(name, atMs);
  }

  /** Queues a refresh without marking the name as outdated. */
  refreshWhileServing(name: PublishedName): void {
    this.#refreshes.add(name);
    this.#flushSoon();
  }

  evict(name: PublishedName): void {
    this.#refreshes.delete(name);
    this.#expiry.delete(name);
    this.#unsent.evict(name.key);
    this.#flushSoon();
  }

  /** Replies to the DNS thread's question. If `resolved` is undefined, the waiting queries get SERVFAIL. */
  reply(queriedName: Bytes, resolved: PublishedName | undefined): void {
    if (resolved === undefined) this.#unsent.failQuestion(queriedName);
    else this.#unsent.answerQuestion(queriedName, resolved.key);
    this.#flushSoon();
  }

  /** Sends everything that the DNS thread does not know yet. */
  flush(): void {
    if (this.#isClosed) return;
    this.#isFlushDue = true;
    const { regions } = this.#options.view;
    const nowMs = this.#options.nowMs();
    // A new region can change any name: once fra exists, `web.fra` may mean the app `web` in fra.
    if (regions !== this.#regionsAtLastFlush) for (const name of this.#names.all()) this.invalidate(name);
    this.#regionsAtLastFlush = regions;
    this.#expiry.forEachExpired(nowMs, (name) => this.invalidate(name));
    this.#refreshes.refreshDuringFlush();
    this.#unsent.sendAll(this.#options.send);
    this.#isFlushDue = false;
    this.#refreshes.planNextStep(this.#expiry.nextCheckMs);
  }

  close(): void {
    this.#isClosed = true;
    this.#refreshes.close();
  }

  #setState(name: PublishedName, state: "current" | "outdated"): void {
    const isCurrent = state === "current";
    if (name.isCurrent !== isCurrent) this.#unsent.setCurrent(name.key, isCurrent);
    name.isCurrent = isCurrent;
    this.#flushSoon();
  }

  /**
   * Schedules a flush in a microtask, so that a client that writes and then queries never gets the old records. The
   * microtask sends the update before the agent acknowledges the write, and the DNS thread reads all updates before it
   * answers the query.
   */
  #flushSoon(): void {
    if (!this.#isFlushDue) queueMicrotask(() => this.flush());
    this.#isFlushDue = true;
  }
}
