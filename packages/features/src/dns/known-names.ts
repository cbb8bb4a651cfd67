/**
 * The DNS thread's cache of names, and its side of the message channel to the main thread. The main thread decides what
 * each name resolves to (its "meaning"), and pushes every later change. On a cache miss, this class sends the main
 * thread a question and calls back with the result. It also reports which names are still in use, and watches the main
 * thread's heartbeat to detect a stall.
 */
import { type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import type { Lookup } from "../host-names.js";
import { exactKey, type NameQuestion, type SentMeaning, type ToDnsThread, type ToMainThread } from "./protocol.js";
import type { Query } from "./query.js";
import type { Bytes } from "./wire.js";

/**
 * The main thread counts as stalled after this long without a heartbeat. That is longer than the pause caused by a disk
 * snapshot. Beyond it, a resolver is better served by its second DNS server.
 */
const STALLED_AFTER_MS = 8000;
/** The most distinct names that may be waiting for the main thread. Queries for further names get SERVFAIL. */
const QUESTIONS_MAX = 10_000;
/**
 * Names in use are reported after this much time or this many new questions. That is well before the main thread would
 * evict them, either as idle or to make room for a flood of new names.
 */
const REPORT_USE_EVERY = { ms: 5000, questions: 500 };

export interface KnownName<Prepared> {
  readonly key: Bytes;
  /**
   * The rotation counter for each combination of record type and transport. The counters survive changes to the app.
   */
  readonly turns: number[];
  /** The JSON that the main thread sent. It is kept to detect whether an update changes anything. */
  readonly meaning: string;
  /** The meaning in the form that the responder uses. */
  readonly prepared: Prepared;
  /** False if the name's app has changed since, so that the next query has to ask the main thread. */
  isCurrent: boolean;
  /** The period in which its use was last reported. */
  reportedIn: object | undefined;
}

export interface KnownNamesOptions<Prepared> {
  readonly port: MessagePort;
  readonly nowMs: () => number;
  readonly prepare: (meaning: SentMeaning) => Prepared;
  /** Called when the main thread is running again after a stall. */
  readonly onResumed: () => void;
}

/**
 * The result of `ask`. Null if the lookup failed, and undefined if the name has been evicted and must be asked again.
 */
export type Answered<Prepared> = KnownName<Prepared> | null | undefined;

export class KnownNames<Prepared> {
  readonly #options: KnownNamesOptions<Prepared>;
  /** The cache. The main thread enforces its size by saying which names to drop. */
  readonly #names = new Map<Bytes, KnownName<Prepared>>();
  /** The callbacks that are waiting for the main thread, by the name as it was spelt in the query. */
  readonly #questions = new Map<Bytes, ((answer: Answered<Prepared>) => void)[]>();
  /** The pending host name lookups, by id. */
  readonly #lookups = new Map<number, (addresses: readonly string[] | undefined) => void>();
  #lastLookupId = 0;
  /** The keys of the names that have been queried since the last report. */
  #inUse: Bytes[] = [];
  /** The time since the last report. Each report creates a new object, whose identity `reportedIn` is compared with. */
  #period = { beganMs: -Infinity, questions: 0 };
  #heartbeatMs: number;
  /** True from the detection of a stall until the next heartbeat. */
  #hasStalled = false;

  constructor(options: KnownNamesOptions<Prepared>) {
    this.#options = options;
    this.#heartbeatMs = options.nowMs();
    options.port.on("message", (message: ToDnsThread) => this.#onMessage(message));
  }

  /**
   * Processes all pending messages from the main thread, and must be called before each query. Otherwise, a query sent
   * right after an acknowledged write could overtake the message about that write, and get the old records.
   */
  catchUp(): void {
    for (let next; (next = receiveMessageOnPort(this.#options.port)) !== undefined;)
      this.#onMessage(next.message as ToDnsThread);
  }

  isStalled(): boolean {
    if (this.#options.nowMs() - this.#heartbeatMs < STALLED_AFTER_MS) return false;
    // The whole process may merely have been paused. In that case, the main thread answers this request at once.
    if (!this.#hasStalled) this.#send({ kind: "heartbeat-wanted" });
    this.#hasStalled = true;
    return true;
  }

  /** Returns the cached name, or undefined if it is missing or outdated and the main thread has to be asked. */
  find({ name, lowerName }: Query): KnownName<Prepared> | undefined {
    const known = this.#names.get(lowerName) ?? this.#names.get(exactKey(name));
    if (known?.isCurrent !== true) return undefined;
    if (known.reportedIn !== this.#period) {
      known.reportedIn = this.#period;
      this.#inUse.push(known.key);
    }
    return known;
  }

  /**
   * Asks the main thread about a name. Concurrent queries for the name share one question. The result is fresh for all
   * of them, because it is sent after the last of them arrived.
   */
  ask(question: NameQuestion, done: (answer: Answered<Prepared>) => void): void {
    const waiting = this.#questions.get(question.name);
    if (waiting !== undefined) return void waiting.push(done);
    if (this.#questions.size >= QUESTIONS_MAX) return done(null);
    this.#questions.set(question.name, [done]);
    this.#send({ kind: "question", question });
    if (++this.#period.questions >= REPORT_USE_EVERY.questions) this.#reportUse();
  }

  /** Resolves a host name through the main thread, which shares the system resolver fairly between all features. */
  readonly lookup: Lookup = async (host, turn) => {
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
    else this.#onHeartbeat();
  }

  #reportUse(): void {
    if (this.#inUse.length > 0) this.#send({ kind: "in-use", keys: this.#inUse });
    this.#inUse = [];
    this.#period = { beganMs: this.#heartbeatMs, questions: 0 };
  }

  #onHeartbeat(): void {
    this.#heartbeatMs = this.#options.nowMs();
    if (this.#heartbeatMs - this.#period.beganMs >= REPORT_USE_EVERY.ms) this.#reportUse();
    if (this.#hasStalled) this.#options.onResumed();
    this.#hasStalled = false;
  }

  /** Applies the main thread's cache updates, and then calls back the queries whose questions it has answered. */
  #onNames({ states, answers }: Extract<ToDnsThread, { kind: "names" }>): void {
    for (const [key, state] of states) {
      // Null evicts a name. That happens after this loop, because a new entry may inherit the evicted one's rotation.
      if (state === null) continue;
      const { meaning, isCurrent } = state;
      const before = this.#names.get(key);
      if (before !== undefined) before.isCurrent = isCurrent;
      // An update without a meaning only changes whether the name is current.
      if (meaning === undefined || meaning === before?.meaning) continue;
      // A name is cached under its case-sensitive key until the routers have said whether apps with other spellings
      // exist. Carry its rotation over when it moves to the lower-case key.
      const { turns = [] } = before ?? this.#names.get(exactKey(key)) ?? {};
      const prepared = this.#options.prepare(JSON.parse(meaning) as SentMeaning);
      // Use is reported by key, so a name whose key has changed must be reported again.
      this.#names.set(key, { key, turns, meaning, prepared, isCurrent, reportedIn: before?.reportedIn });
    }
    for (const [key, state] of states) if (state === null) this.#names.delete(key);
    for (const [name, key] of answers) {
      const waiting = this.#questions.get(name) ?? [];
      this.#questions.delete(name);
      for (const done of waiting) done(key === null ? null : this.#names.get(key));
    }
  }
}
