/**
 * Keeps the DNS thread's cache of names up to date. This code runs on the main thread, and works out what each queried
 * name resolves to (its "meaning") from the view, the agent's cache of subscribed apps.
 *
 * When an app changes, a microtask either sends the new meaning of each of its names or marks the name as outdated.
 * That happens before the write is acknowledged, and the DNS thread reads its messages before each query, so no later
 * query gets the old records. Outdated names are then refreshed in the background, so that the DNS thread can serve
 * them even while the main thread waits for the disk.
 */
import { AppError } from "@patina/base";
import { defaultViewConfig, type AppChangeKind, type AppSnapshot, type View } from "@patina/view";
import { LRUCache } from "lru-cache";
import { type Meaning, type NameOptions, NameResolution } from "./names.js";
import { exactKey, type NameQuestion, type NameState, type SentMeaning, type ToDnsThread } from "./protocol.js";
import { RefreshQueue } from "./refresh-queue.js";
import type { Bytes } from "./wire.js";

export interface PublisherOptions extends NameOptions {
  /** The view's clock. */
  readonly nowMs: () => number;
  readonly send: (message: ToDnsThread) => void;
  readonly onFault: (thrown: unknown) => void;
}

/** The total number of machines in all cached names that exist. Beyond it, the least recently used name is evicted. */
const MACHINES_MAX = 250_000;
/** The fixed memory cost of one name, expressed as a number of machines. */
const MACHINES_PER_NAME = 4;
/**
 * Names that do not exist are cached too, because resolvers try their search domains first. They have a separate limit,
 * so that they cannot evict the names of real apps.
 */
const ABSENT_NAMES_MAX = 2000;
/** The most names that may be waiting for data from a region or a router. Further such names get SERVFAIL. */
const WAITING_MAX = 1024;
/**
 * How often one question may wait for an app before it gets SERVFAIL. A name can be split into app and region in two
 * ways, and each way may need two spellings of the app.
 */
const WAITS_MAX = 5;
/** Larger apps have their own queue, so that refreshing them delays neither a write nor a small app. */
const SMALL_MACHINES_MAX = 100;
const SMALL_BUDGET = { share: 0.15, burstMs: 500 };
const LARGE_BUDGET = { share: 0.05, burstMs: 100 };
/**
 * The duration of one refresh step. On a very slow disk the next step may be seconds away, so steps are longer after a
 * stall.
 */
const STEP_MS = { usual: 10, afterStall: 250 };
/** The heartbeat flushes every second, so a longer gap is a stall. */
const STALL = { gapMs: 1500, rememberedMs: 30_000 };
/** The shortest interval between checks for expired names, because each check scans all names that can expire. */
const EXPIRY_STEP_MS = 50;
const PENDING_RETRY_MS = 250;

type Pending = Extract<Meaning, { kind: "pending" }>;

interface PublishedName {
  readonly key: Bytes;
  readonly question: NameQuestion;
  /** The app states from which the name's meaning was derived. */
  readonly dependencies: readonly AppSnapshot[];
  /** The regions that were known when the name was resolved. */
  readonly regions: View["regions"];
  readonly machines: number;
  /** Called by the view when it changes or drops one of the dependencies. */
  readonly listener: (change: AppChangeKind | "dropped") => void;
  /** When a client was last known to query the name. */
  askedMs: number;
  /** Whether the DNS thread may serve the name from its cache. */
  isCurrent: boolean;
}

export class NamePublisher {
  readonly #options: PublisherOptions;
  readonly #existing: LRUCache<Bytes, PublishedName>;
  readonly #absent: LRUCache<Bytes, PublishedName>;
  readonly #smallAppQueue: RefreshQueue<PublishedName>;
  readonly #largeAppQueue: RefreshQueue<PublishedName>;
  /** Names that must be resolved again at a given time, even if nothing changes. */
  readonly #expiring = new Map<PublishedName, number>();
  #nextExpiryMs = Infinity;
  #regions: View["regions"];
  /** The cache updates that the next flush will send. Null evicts a name. */
  #states = new Map<Bytes, NameState | null>();
  /** The answers that the next flush will send: each queried name with its cache key, or with null after a failure. */
  #answers: [Bytes, Bytes | null][] = [];
  #timer: { readonly handle: NodeJS.Timeout; readonly dueMs: number } | undefined;
  #lastFlushMs = Infinity;
  #lastStallMs = -Infinity;
  #waitingQuestions = 0;
  /** True while a flush is scheduled or running, so that `#flushSoon` does not schedule another. */
  #isFlushDue = false;
  #isClosed = false;

  constructor(options: PublisherOptions) {
    this.#options = options;
    this.#regions = options.view.regions;
    this.#smallAppQueue = new RefreshQueue(SMALL_BUDGET, options.nowMs);
    this.#largeAppQueue = new RefreshQueue(LARGE_BUDGET, options.nowMs);
    const dispose = (name: PublishedName): void => this.#release(name);
    const sizeCalculation = ({ machines }: PublishedName): number =>
      Math.min(MACHINES_MAX, machines + MACHINES_PER_NAME);
    this.#existing = new LRUCache({ maxSize: MACHINES_MAX, sizeCalculation, dispose });
    this.#absent = new LRUCache({ max: ABSENT_NAMES_MAX, dispose });
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer?.handle);
    this.#existing.clear();
    this.#absent.clear();
  }

  /** Handles a question from the DNS thread. If the app's data has not arrived yet, it waits and tries again. */
  answer(question: NameQuestion, waits = 0): void {
    if (this.#isClosed) return;
    let key: Bytes | null = null;
    try {
      const found = this.#resolveForQuery(question);
      // Only a resolved name has a key. Otherwise, `found` names the app to wait for.
      if ("key" in found) key = found.key;
      else if (waits < WAITS_MAX && this.#waitingQuestions < WAITING_MAX) {
        const again = (): void => {
          this.#waitingQuestions--;
          this.answer(question, waits + 1);
        };
        this.#options.view.settled(found.app, again, found.need);
        this.#waitingQuestions++;
        return;
      }
    } catch (thrown) {
      this.#report(thrown);
    }
    this.#answers.push([question.name, key]);
    this.#flushSoon();
  }

  /** Records that clients are still querying these names, so that the view stays subscribed to their apps. */
  noteInUse(keys: readonly Bytes[]): void {
    const nowMs = this.#options.nowMs();
    for (const name of keys.flatMap((key) => this.#find(key) ?? [])) {
      name.askedMs = nowMs;
      for (const snapshot of name.dependencies) snapshot.noteAsked(nowMs);
    }
  }

  /** Sends everything that the DNS thread does not know yet. */
  flush(): void {
    if (this.#isClosed) return;
    this.#isFlushDue = true;
    this.#expire();
    const nowMs = this.#options.nowMs();
    if (nowMs - this.#lastFlushMs > STALL.gapMs) this.#lastStallMs = nowMs;
    this.#lastFlushMs = nowMs;
    const isAfterStall = nowMs - this.#lastStallMs < STALL.rememberedMs;
    this.#smallAppQueue.step(isAfterStall ? STEP_MS.afterStall : STEP_MS.usual, this.#refresh);
    // Large apps are normally refreshed only from the timer, but after a stall the timer may not get a turn soon.
    if (isAfterStall) this.#largeAppQueue.step(STEP_MS.afterStall, this.#refresh);
    if (this.#states.size + this.#answers.length > 0) {
      this.#options.send({ kind: "names", states: this.#states, answers: this.#answers });
      this.#states = new Map();
      this.#answers = [];
    }
    this.#isFlushDue = false;
    this.#planNextStep();
  }

  #flushSoon(): void {
    if (!this.#isFlushDue) queueMicrotask(() => this.flush());
    this.#isFlushDue = true;
  }

  #planNextStep(): void {
    const dueMs = Math.min(this.#smallAppQueue.dueMs, this.#largeAppQueue.dueMs, this.#nextExpiryMs);
    const afterMs = Math.max(0, dueMs - this.#options.nowMs());
    // No timer is needed for a step more than a second away, because the heartbeat's flush will schedule it in time.
    if (afterMs > 1000 || dueMs >= (this.#timer?.dueMs ?? Infinity)) return;
    clearTimeout(this.#timer?.handle);
    const step = (): void => {
      this.#timer = undefined;
      this.#largeAppQueue.step(STEP_MS.usual, this.#refresh);
      this.#flushSoon();
    };
    this.#timer = { handle: setTimeout(step, Math.ceil(afterMs)), dueMs };
  }

  #find(key: Bytes): PublishedName | undefined {
    return this.#existing.get(key) ?? this.#absent.get(key);
  }

  /** Returns the cached name if its apps and the regions are unchanged, and otherwise resolves it again. */
  #resolveForQuery(question: NameQuestion): PublishedName | Pending {
    const nowMs = this.#options.nowMs();
    const known = this.#find(question.lowerName) ?? this.#find(exactKey(question.name));
    if (
      known?.regions !== this.#options.view.regions ||
      !known.dependencies.every((snapshot) => snapshot.isCurrent(nowMs))
    )
      return this.#resolve(question, known, nowMs);
    known.askedMs = nowMs;
    this.#confirm(known);
    return known;
  }

  /** Brings an outdated name up to date in the background, without counting that as a use of its apps. */
  readonly #refresh = (name: PublishedName): void => {
    const { view, nowMs } = this.#options;
    // Drop an idle name here. The view may never drop its app, because other interfaces may still be using it.
    if (nowMs() - name.askedMs > defaultViewConfig.idleMs) return this.#drop(name);
    try {
      // `recheck` succeeds if the change concerned only columns that do not affect the name.
      if (name.regions === view.regions && name.dependencies.every((snapshot) => snapshot.recheck(nowMs())))
        return this.#confirm(name);
      const found = view.inBackground(() => this.#resolve(name.question, name, name.askedMs));
      // If the app's data is still pending (there is no key) and the old entry is still cached, try again shortly.
      const isStillCached = this.#existing.peek(name.key) === name || this.#absent.peek(name.key) === name;
      if ("key" in found || !isStillCached) return;
      this.#setCurrent(name, false);
      this.#expireAt(name, nowMs() + PENDING_RETRY_MS);
    } catch (thrown) {
      this.#drop(name);
      this.#report(thrown);
    }
  };

  /** Resolves a name, and caches the result in place of `before`. Throws `too-many` if the view is full. */
  #resolve(question: NameQuestion, before: PublishedName | undefined, askedMs: number): PublishedName | Pending {
    const { meaning, dependencies, dependsOnCase } = new NameResolution(question.labels, this.#options);
    if (meaning.kind === "pending") return meaning;
    // Several interpretations of the name may have been tried. The last app that has any region is the one that
    // matched.
    const app = dependencies.findLast(({ placement }) => placement.regions.length > 0)?.placement.app ?? "";
    const sent: SentMeaning =
      meaning.kind === "exists" ? { ...meaning, app, isConsulName: question.labels.own === undefined } : meaning;
    const hasRecords = meaning.kind === "exists" && meaning.places.length > 0;
    const name: PublishedName = {
      // Cache an unknown name case-sensitively: while routers are down, `web` may be unknown although `Web` is known.
      key: dependsOnCase || meaning.kind === "unknown" ? exactKey(question.name) : question.lowerName,
      question,
      dependencies,
      regions: this.#options.view.regions,
      machines: dependencies
        .flatMap(({ placement }) => placement.regions)
        .reduce((sum, it) => sum + it.instances.length, 0),
      listener: (change) => {
        if (change === "dropped") this.#drop(name);
        else if (change === "age" && hasRecords) this.#refreshWhileServing(name);
        else this.#invalidate(name);
      },
      askedMs,
      isCurrent: false,
    };
    if (before !== undefined) this.#drop(before);
    // Also remove any other entry with the new key, which may be in either cache.
    this.#drop(name);
    (meaning.kind === "exists" ? this.#existing : this.#absent).set(name.key, name);
    for (const snapshot of dependencies) snapshot.dependents.add(name.listener);
    this.#states.set(name.key, { meaning: JSON.stringify(sent), isCurrent: false });
    this.#confirm(name);
    return name;
  }

  /**
   * Marks a name as current if it was derived from the latest state of its apps. For a moment after a very large app
   * changes, the view keeps returning the previous state. A meaning derived from that state serves only one question.
   */
  #confirm(name: PublishedName): void {
    const nowMs = this.#options.nowMs();
    if (!name.dependencies.every((snapshot) => snapshot.isLatest(nowMs))) return this.#invalidate(name);
    this.#queueOf(name).delete(name);
    this.#expireAt(name, Math.min(...name.dependencies.map(({ expiresAtMs }) => expiresAtMs)));
    this.#setCurrent(name, true);
  }

  /** Queues a name for a refresh. It does not resolve the name now, because the change may be only half applied. */
  #invalidate(name: PublishedName): void {
    this.#queueOf(name).add(name);
    this.#expiring.delete(name);
    this.#setCurrent(name, false);
  }

  /**
   * Queues a name whose app has only changed its age, which DNS records do not state. A bulk load makes peers late again
   * and again, and invalidating every name each time would make queries wait for the busy main thread. A name without
   * records is still invalidated, because a stale agent must stop denying that the app has machines.
   */
  #refreshWhileServing(name: PublishedName): void {
    this.#queueOf(name).add(name);
    this.#flushSoon();
  }

  #setCurrent(name: PublishedName, isCurrent: boolean): void {
    if (name.isCurrent !== isCurrent)
      this.#states.set(name.key, { meaning: this.#states.get(name.key)?.meaning, isCurrent });
    name.isCurrent = isCurrent;
    this.#flushSoon();
  }

  #expireAt(name: PublishedName, atMs: number): void {
    if (atMs !== Infinity) this.#expiring.set(name, atMs);
    this.#nextExpiryMs = Math.min(this.#nextExpiryMs, atMs);
  }

  /**
   * Invalidates expired names, or all names if the regions have changed, since a new region changes how names are
   * split.
   */
  #expire(): void {
    const { regions } = this.#options.view;
    const nowMs = this.#options.nowMs();
    if (regions !== this.#regions)
      for (const name of [...this.#existing.values(), ...this.#absent.values()]) this.#invalidate(name);
    this.#regions = regions;
    if (nowMs < this.#nextExpiryMs) return;
    let nextMs = Infinity;
    for (const [name, atMs] of this.#expiring) {
      if (atMs <= nowMs) this.#invalidate(name);
      else nextMs = Math.min(nextMs, atMs);
    }
    this.#nextExpiryMs = Math.max(nextMs, nowMs + EXPIRY_STEP_MS);
  }

  #queueOf({ machines }: PublishedName): Set<PublishedName> {
    return (machines > SMALL_MACHINES_MAX ? this.#largeAppQueue : this.#smallAppQueue).items;
  }

  /** Removes the entry with this name's key. The cache then calls `#release` for it. */
  #drop({ key }: PublishedName): void {
    this.#existing.delete(key);
    this.#absent.delete(key);
  }

  /** Cleans up after a name has left its cache, and tells the DNS thread to evict it too. */
  #release(name: PublishedName): void {
    for (const snapshot of name.dependencies) snapshot.dependents.delete(name.listener);
    this.#queueOf(name).delete(name);
    this.#expiring.delete(name);
    this.#states.set(name.key, null);
    this.#flushSoon();
  }

  /** Reports unexpected errors. An `AppError` is expected here, and only means that the view is full. */
  #report(thrown: unknown): void {
    if (!(thrown instanceof AppError)) this.#options.onFault(thrown);
  }
}
