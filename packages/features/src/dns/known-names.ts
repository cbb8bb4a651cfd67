/**
 * The DNS thread's cache of names. The main thread decides what each name resolves to (its "meaning"), and pushes every
 * later change. For each query, the DNS server calls:
 *
 * 1. `applyPendingUpdates`, to apply the changes that have arrived.
 * 2. `isMainThreadStalled`, because the cache gets no updates while the main thread's heartbeats are missing.
 * 3. `find`, and after a miss `askMainThread`, which sends the main thread a question and calls back with the result.
 */
import { type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import type { Lookup } from "../host-names.ts";
import {
  caseSensitiveKey,
  type NameQuestion,
  type NameState,
  type SentMeaning,
  STALLED_AFTER_MS,
  SWITCH_MS_MAX,
  type ToDnsThread,
  type ToMainThread,
} from "./protocol.ts";
import type { Bytes, Query } from "./wire.ts";

/**
 * Names in use are reported after this much time, or this many cache misses ("questions" to the main thread). That is
 * well before the main thread would evict them, either as idle or to make room for a flood of new names.
 */
const REPORT_USE_EVERY = { ms: 5000, questions: 500 };
/** The most distinct names that may be waiting for the main thread. Queries for further names get SERVFAIL. */
const QUESTIONS_MAX = 10_000;

interface KnownName<Prepared> {
  readonly key: Bytes;
  /** The number of the latest report of use that lists this name, so that a report lists it only once. */
  reportedIn: number | undefined;
  /** The round-robin positions, which put each machine first in turn. They survive changes to the app. */
  readonly rotationCounters: number[];
  /** The meaning as the JSON that the main thread sent. `#update` compares it to detect an unchanged meaning. */
  readonly meaning: string;
  /** The meaning in the form that the responder uses. */
  readonly prepared: Prepared;
  /** False if the name's app has changed since the meaning was sent. The next query must then ask the main thread. */
  isCurrent: boolean;
}

export interface KnownNamesOptions<Prepared> {
  readonly port: MessagePort;
  readonly nowMs: () => number;
  readonly prepare: (meaning: SentMeaning) => Prepared;
  /** Called when the main thread is running again after a stall. */
  readonly onResumed: () => void;
}

/** The result of `askMainThread` if the main thread's lookup has failed, or if `QUESTIONS_MAX` is reached. */
export const WAIT_FAILED = null;

/** The result of `askMainThread`. Undefined means that the entry was already evicted, so the caller asks again. */
export type Answered<Prepared> = KnownName<Prepared> | typeof WAIT_FAILED | undefined;

export class KnownNames<Prepared> {
  readonly #options: KnownNamesOptions<Prepared>;
  /**
   * The cache. The main thread chooses the keys, and says which entries to evict. DNS ignores case, so a key is
   * normally the lower-case name. If `Web` and `web` may be different apps, each spelling has its own case-sensitive
   * key, `caseSensitiveKey(name)`.
   */
  readonly #names = new Map<Bytes, KnownName<Prepared>>();
  /** The callbacks that are waiting for the main thread, by the name as it was spelt in the query. */
  readonly #waitersByName = new Map<Bytes, ((answer: Answered<Prepared>) => void)[]>();
  /** Whether the last heartbeat said that other agents may have newer lists. */
  isOutdated = false;
  #heartbeatMs: number;
  #stalledAfterMs = STALLED_AFTER_MS;
  /** True from the detection of a stall until the next heartbeat. */
  #hasStalled = false;
  /** The cache hits to report. Without the reports, the main thread would evict even a busy name as idle. */
  #nextReport = { number: 0, keys: [] as Bytes[] };
  #questionsSinceReport = 0;
  #lastReportMs = -Infinity;
  /** The pending host name lookups, by id. */
  readonly #lookups = new Map<number, (addresses: readonly string[] | undefined) => void>();
  #lastLookupId = 0;

  constructor(options: KnownNamesOptions<Prepared>) {
    this.#options = options;
    this.#heartbeatMs = options.nowMs();
    options.port.on("message", (message: ToDnsThread) => this.#onMessage(message));
  }

  /**
   * Processes all pending messages from the main thread, and must be called before each query. Otherwise, a query sent
   * right after an acknowledged write could overtake the message about that write, and get the old records.
   */
  applyPendingUpdates(): void {
    for (;;) {
      const received = receiveMessageOnPort(this.#options.port);
      if (received === undefined) return;
      this.#onMessage(received.message as ToDnsThread);
    }
  }

  /** Whether the heartbeat is overdue. At the start of a stall, this also asks the main thread for a heartbeat. */
  isMainThreadStalled(): boolean {
    if (this.#options.nowMs() - this.#heartbeatMs < this.#stalledAfterMs) return false;
    // The whole process may merely have been paused. In that case, the main thread answers this request at once.
    if (!this.#hasStalled) this.#send({ kind: "heartbeat-wanted" });
    this.#hasStalled = true;
    return true;
  }

  /** Returns the cached name, or undefined if it is missing or outdated and the main thread has to be asked. */
  find({ name, lowerName }: Query): KnownName<Prepared> | undefined {
    const cached = this.#names.get(lowerName) ?? this.#names.get(caseSensitiveKey(name));
    if (cached?.isCurrent !== true) return undefined;
    if (cached.reportedIn !== this.#nextReport.number) {
      cached.reportedIn = this.#nextReport.number;
      this.#nextReport.keys.push(cached.key);
    }
    return cached;
  }

  /**
   * Concurrent queries for a name share one question. Even the last of these queries gets a result that was sent after
   * the query arrived, because `applyPendingUpdates` would already have delivered any earlier result.
   */
  askMainThread(question: NameQuestion, done: (answer: Answered<Prepared>) => void): void {
    const waiting = this.#waitersByName.get(question.name);
    if (waiting !== undefined) return void waiting.push(done);
    if (this.#waitersByName.size >= QUESTIONS_MAX) return done(WAIT_FAILED);
    this.#waitersByName.set(question.name, [done]);
    this.#send({ kind: "question", question });
    if (++this.#questionsSinceReport >= REPORT_USE_EVERY.questions) this.#reportUse();
  }

  /**
   * Has the main thread look up a host name, because that thread shares the system's resolver fairly between all
   * features.
   */
  readonly lookUpHost: Lookup = async (host, turn) => {
    const id = ++this.#lastLookupId;
    this.#send({ kind: "lookup", id, host, turn });
    const addresses = await new Promise<readonly string[] | undefined>((resolve) => this.#lookups.set(id, resolve));
    this.#lookups.delete(id);
    if (addresses === undefined) throw new Error(`cannot look up ${host}`);
    return addresses.map((address) => ({ address }));
  };

  #send(message: ToMainThread): void {
    this.#options.port.postMessage(message);
  }

  #onMessage(message: ToDnsThread): void {
    if (message.kind === "names") this.#onNames(message);
    else if (message.kind === "addresses") this.#lookups.get(message.id)?.(message.addresses);
    else if (message.kind === "switching") this.#onHeartbeat(this.isOutdated, SWITCH_MS_MAX);
    else this.#onHeartbeat(message.isOutdated === true, STALLED_AFTER_MS);
  }

  #onHeartbeat(isOutdated: boolean, stalledAfterMs: number): void {
    this.#stalledAfterMs = stalledAfterMs;
    this.isOutdated = isOutdated;
    this.#heartbeatMs = this.#options.nowMs();
    if (this.#heartbeatMs - this.#lastReportMs >= REPORT_USE_EVERY.ms) this.#reportUse();
    if (this.#hasStalled) this.#options.onResumed();
    this.#hasStalled = false;
  }

  /** Applies the main thread's cache updates, and then calls back the queries whose questions it has answered. */
  #onNames({ states, answers }: Extract<ToDnsThread, { kind: "names" }>): void {
    for (const [key, state] of states) if (state !== null) this.#update(key, state);
    // A null state evicts an entry. Evict only now, because `#update` may copy the counters of an entry that it
    // replaces.
    for (const [key, state] of states) if (state === null) this.#names.delete(key);
    for (const [name, key] of answers) {
      const waiting = this.#waitersByName.get(name) ?? [];
      this.#waitersByName.delete(name);
      for (const done of waiting) done(key === null ? WAIT_FAILED : this.#names.get(key));
    }
  }

  #update(key: Bytes, { meaning, isCurrent }: NameState): void {
    const before = this.#names.get(key);
    if (before !== undefined) before.isCurrent = isCurrent;
    // An update without a meaning only changes whether the name is current.
    if (meaning === undefined || meaning === before?.meaning) return;
    // Continue the round robin where it was, even if the name is moving from its case-sensitive to its lower-case key.
    const predecessor = before ?? this.#names.get(caseSensitiveKey(key));
    const rotationCounters = predecessor?.rotationCounters ?? [];
    const prepared = this.#options.prepare(JSON.parse(meaning) as SentMeaning);
    const reportedIn = before?.reportedIn;
    this.#names.set(key, { key, rotationCounters, meaning, prepared, isCurrent, reportedIn });
  }

  #reportUse(): void {
    const { number, keys } = this.#nextReport;
    if (keys.length > 0) this.#send({ kind: "in-use", keys });
    this.#nextReport = { number: number + 1, keys: [] };
    this.#questionsSinceReport = 0;
    this.#lastReportMs = this.#heartbeatMs;
  }
}
