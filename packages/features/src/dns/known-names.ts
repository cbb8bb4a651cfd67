/** The DNS thread's end of the channel: the names that the main thread has sent, and the questions that it has yet to answer. */
import { type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import type { Lookup } from "../host-names.js";
import { exactKey, type NameQuestion, type SentMeaning, type ToDnsThread, type ToMainThread } from "./protocol.js";
import type { Query } from "./query.js";
import type { Bytes } from "./wire.js";

/** A snapshot of the disk stalls the main thread for less. After a longer stall, a resolver's second server has better answers. */
const STALLED_AFTER_MS = 8000;
/** Different names that wait for the main thread. Further ones get SERVFAIL. */
const QUESTIONS_MAX = 10_000;
/** A name in use is reported again well before the main thread would drop it, whether for its age or for a flood of new names. */
const REPORT_USE_EVERY = { ms: 5000, questions: 500 };

export interface KnownName<Prepared> {
  readonly key: Bytes;
  /** By series, the number of its next answer. They outlast changes of the app. */
  readonly turns: number[];
  readonly meaning: string;
  readonly prepared: Prepared;
  isCurrent: boolean;
  /** The period in which its use was last reported. */
  reportedIn: object | undefined;
}

export interface KnownNamesOptions<Prepared> {
  readonly port: MessagePort;
  readonly nowMs: () => number;
  readonly prepare: (meaning: SentMeaning) => Prepared;
  /** The main thread is back after a stall. */
  readonly onResumed: () => void;
}

/** Null if the name could not be read. Undefined if it has been dropped since, and has to be asked for again. */
export type Answered<Prepared> = KnownName<Prepared> | null | undefined;

export class KnownNames<Prepared> {
  readonly #options: KnownNamesOptions<Prepared>;
  /** The main thread limits these, and says which to drop. */
  readonly #names = new Map<Bytes, KnownName<Prepared>>();
  readonly #questions = new Map<Bytes, ((answer: Answered<Prepared>) => void)[]>();
  readonly #lookups = new Map<number, (addresses: readonly string[] | undefined) => void>();
  #lastLookup = 0;
  #inUse: Bytes[] = [];
  #period = { beganMs: -Infinity, questions: 0 };
  #heartbeatMs: number;
  #hasStalled = false;

  constructor(options: KnownNamesOptions<Prepared>) {
    this.#options = options;
    this.#heartbeatMs = options.nowMs();
    options.port.on("message", (message: ToDnsThread) => this.#onMessage(message));
  }

  /** Call this before each query. A query may follow an acknowledged write, and still overtake the message about it. */
  catchUp(): void {
    for (let next; (next = receiveMessageOnPort(this.#options.port)) !== undefined;)
      this.#onMessage(next.message as ToDnsThread);
  }

  isStalled(): boolean {
    if (this.#options.nowMs() - this.#heartbeatMs < STALLED_AFTER_MS) return false;
    // If the whole process was paused, the main thread can answer at once.
    if (!this.#hasStalled) this.#send({ kind: "heartbeat-wanted" });
    return (this.#hasStalled = true);
  }

  /** Undefined if the main thread has to be asked. */
  find({ name, lowerName }: Query): KnownName<Prepared> | undefined {
    const known = this.#names.get(lowerName) ?? this.#names.get(exactKey(name));
    if (known?.isCurrent !== true) return undefined;
    if (known.reportedIn !== this.#period) {
      known.reportedIn = this.#period;
      this.#inUse.push(known.key);
    }
    return known;
  }

  /** All queries for a name share one question. Its answer is sent after the last of them has arrived, so it is fresh for all. */
  ask(question: NameQuestion, done: (answer: Answered<Prepared>) => void): void {
    const waiting = this.#questions.get(question.name);
    if (waiting !== undefined) return void waiting.push(done);
    if (this.#questions.size >= QUESTIONS_MAX) return done(null);
    this.#questions.set(question.name, [done]);
    this.#send({ kind: "question", question });
    if (++this.#period.questions >= REPORT_USE_EVERY.questions) this.#reportUse();
  }

  /** The main thread shares the host's resolver among all features. */
  readonly lookup: Lookup = async (host, turn) => {
    const id = ++this.#lastLookup;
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
    [this.#inUse, this.#period] = [[], { beganMs: this.#heartbeatMs, questions: 0 }];
  }

  #onHeartbeat(): void {
    this.#heartbeatMs = this.#options.nowMs();
    if (this.#heartbeatMs - this.#period.beganMs >= REPORT_USE_EVERY.ms) this.#reportUse();
    if (this.#hasStalled) this.#options.onResumed();
    this.#hasStalled = false;
  }

  #onNames({ states, answers }: Extract<ToDnsThread, { kind: "names" }>): void {
    for (const [key, state] of states) {
      if (state === null) continue;
      const { meaning, isCurrent } = state;
      const before = this.#names.get(key);
      if (before !== undefined) before.isCurrent = isCurrent;
      if (meaning === undefined || meaning === before?.meaning) continue;
      // A name has its exact key until the routers have told its other spellings.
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
