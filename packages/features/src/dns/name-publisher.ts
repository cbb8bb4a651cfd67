/**
 * Resolves DNS names on the main thread for the DNS thread, which caches the results and answers the clients.
 *
 * For example, when a client first queries `web.internal`, the DNS thread asks this class. It takes a snapshot of the
 * app `web` from the view (the agent's cache of apps), and sends back the name's "meaning", such as a list of machines.
 * That snapshot is then one of the name's `dependencies`: whenever it changes, the name is resolved and sent again.
 */
import { AppError } from "@patina/base";
import { type AppChangeKind, type AppSnapshot, defaultViewConfig } from "@patina/view";
import { NameSync, type NameSyncOptions } from "./name-sync.js";
import { type Meaning, type NameOptions, NameResolution } from "./names.js";
import { exactKey, type NameQuestion, type SentMeaning } from "./protocol.js";
import { type PublishedName, PublishedNames } from "./published-names.js";
import type { Bytes } from "./wire.js";

export interface PublisherOptions extends NameOptions, NameSyncOptions {
  readonly onFault: (thrown: unknown) => void;
}

/** The most names that may be waiting for data from a region or a router. Further such names get SERVFAIL. */
const WAITING_MAX = 1024;
/**
 * How often one question may wait for an app before it gets SERVFAIL. It may have to try several apps: `web.fra` can
 * mean the app `web.fra`, or `web` in fra, and each may need two spellings.
 */
const WAITS_MAX = 5;
const PENDING_RETRY_MS = 250;

/** Names the app whose data has to arrive before a name can be resolved. */
type Pending = Extract<Meaning, { kind: "pending" }>;

export class NamePublisher {
  readonly #options: PublisherOptions;
  readonly #names = new PublishedNames((name) => this.#onRemoved(name));
  /**
   * Controls the DNS thread's cache. `invalidate` stops it from serving a name, and schedules `#refresh` for that name.
   * `confirm` lets it serve the name again.
   */
  readonly #dnsThread: NameSync;
  #waitingQuestions = 0;
  #isClosed = false;

  constructor(options: PublisherOptions) {
    this.#options = options;
    this.#dnsThread = new NameSync(options, this.#names, (name) => this.#refresh(name));
  }

  /** Handles a question from the DNS thread. If the app's data has not arrived yet, it waits and tries again. */
  answer(question: NameQuestion, waits = 0): void {
    if (this.#isClosed) return;
    // There are two limits: on how often this question has waited, and on how many questions are waiting now.
    const mayWait = (): boolean => waits < WAITS_MAX && this.#waitingQuestions < WAITING_MAX;
    let resolved: PublishedName | undefined; // If this stays undefined, the client gets SERVFAIL.
    try {
      const found = this.#getCachedOrResolve(question);
      if (!isPending(found)) resolved = found;
      else if (mayWait()) return this.#waitForApp(found, question, waits);
    } catch (thrown) {
      this.#reportIfUnexpected(thrown);
    }
    this.#dnsThread.reply(question.name, resolved);
  }

  /** Records that clients are still querying these names, so that the view stays subscribed to their apps. */
  noteInUse(keys: readonly Bytes[]): void {
    const nowMs = this.#options.nowMs();
    for (const name of keys.flatMap((key) => this.#names.get(key) ?? [])) {
      name.askedMs = nowMs;
      for (const snapshot of name.dependencies) snapshot.noteAsked(nowMs);
    }
  }

  /** Sends everything that the DNS thread does not know yet. */
  flush(): void {
    this.#dnsThread.flush();
  }

  close(): void {
    this.#isClosed = true;
    this.#dnsThread.close();
    this.#names.clear();
  }

  /** Returns the cached name if its apps and the regions are unchanged, and otherwise resolves it again. */
  #getCachedOrResolve(question: NameQuestion): PublishedName | Pending {
    const nowMs = this.#options.nowMs();
    // A name is cached in lower case, or under its exact spelling if its case matters.
    const cached = this.#names.get(question.lowerName) ?? this.#names.get(exactKey(question.name));
    const isUnchanged =
      cached?.regions === this.#options.view.regions &&
      cached.dependencies.every((snapshot) => snapshot.isCurrent(nowMs));
    if (!isUnchanged) return this.#resolveAndSend(question, cached, nowMs);
    cached.askedMs = nowMs;
    this.#dnsThread.confirm(cached);
    return cached;
  }

  #waitForApp({ app, need }: Pending, question: NameQuestion, waits: number): void {
    const answerAgain = (): void => {
      this.#waitingQuestions--;
      this.answer(question, waits + 1);
    };
    this.#options.view.settled(app, answerAgain, need); // Calls back once the app is no longer pending.
    this.#waitingQuestions++;
  }

  /** Resolves a name, and caches the result in place of `before`. Throws `too-many` if the view is full. */
  #resolveAndSend(question: NameQuestion, before: PublishedName | undefined, askedMs: number): PublishedName | Pending {
    const { meaning, dependencies, dependsOnCase } = new NameResolution(question.labels, this.#options);
    if (meaning.kind === "pending") return meaning;
    const sent = forDnsThread(meaning, question, dependencies);
    const hasRecords = meaning.kind === "exists" && meaning.places.length > 0;
    // Cache an unknown name case-sensitively: while routers are down, `web` may be unknown although `Web` is known.
    const isCaseSensitive = dependsOnCase || meaning.kind === "unknown";
    const name: PublishedName = {
      key: isCaseSensitive ? exactKey(question.name) : question.lowerName,
      question,
      dependencies,
      regions: this.#options.view.regions,
      machines: countMachines(dependencies),
      listener: (change) => this.#onAppChanged(name, change, hasRecords),
      askedMs,
      isCurrent: false, // `#dnsThread` sets this flag while the name may be served.
    };
    if (before !== undefined) this.#names.delete(before.key);
    this.#names.add(name, meaning.kind);
    for (const snapshot of dependencies) snapshot.dependents.add(name.listener);
    this.#dnsThread.add(name, sent);
    return name;
  }

  #onAppChanged(name: PublishedName, change: AppChangeKind | "dropped", hasRecords: boolean): void {
    if (change === "dropped") return this.#names.delete(name.key); // The view no longer caches the app.
    // With `age`, the machines are the same, and only the data's staleness has changed. The DNS thread keeps serving
    // their records, or queries would constantly wait for the busy main thread during a bulk load. An empty answer must
    // still be invalidated, because a stale agent must not claim that there are no machines.
    const areRecordsStillValid = change === "age" && hasRecords;
    if (areRecordsStillValid) this.#dnsThread.refreshWhileServing(name);
    else this.#dnsThread.invalidate(name);
  }

  /** Brings an outdated name up to date in the background, without counting that as a use of its apps. */
  #refresh(name: PublishedName): void {
    const { view, nowMs } = this.#options;
    // Drop an idle name here. The view may never drop its app, because other interfaces may still be using it.
    if (nowMs() - name.askedMs > defaultViewConfig.idleMs) return this.#names.delete(name.key);
    try {
      // Unlike `isCurrent`, `recheck` reads a changed app again, and is true if only irrelevant columns have changed.
      const isUnaffected =
        name.regions === view.regions && name.dependencies.every((snapshot) => snapshot.recheck(nowMs()));
      if (isUnaffected) return this.#dnsThread.confirm(name);
      const found = view.inBackground(() => this.#resolveAndSend(name.question, name, name.askedMs));
      if (isPending(found) && this.#names.includes(name)) this.#dnsThread.retryAt(name, nowMs() + PENDING_RETRY_MS);
    } catch (thrown) {
      this.#names.delete(name.key);
      this.#reportIfUnexpected(thrown);
    }
  }

  #onRemoved(name: PublishedName): void {
    for (const snapshot of name.dependencies) snapshot.dependents.delete(name.listener);
    this.#dnsThread.evict(name);
  }

  /** Reports unexpected errors. An `AppError` is expected here, and only means that the view is full. */
  #reportIfUnexpected(thrown: unknown): void {
    if (!(thrown instanceof AppError)) this.#options.onFault(thrown);
  }
}

/** Adds what the DNS thread needs to encode the records of an existing name. */
function forDnsThread(
  meaning: Exclude<Meaning, Pending>,
  question: NameQuestion,
  dependencies: readonly AppSnapshot[],
): SentMeaning {
  if (meaning.kind !== "exists") return meaning;
  const isConsulName = question.labels.own === undefined; // The name is outside the agent's own domain.
  return { ...meaning, app: matchedApp(dependencies), isConsulName };
}

function isPending(result: PublishedName | Pending): result is Pending {
  return !("key" in result);
}

/** A name may have been tried as several apps, such as `web` and `web.fra`. Returns the last one that runs anywhere. */
function matchedApp(dependencies: readonly AppSnapshot[]): string {
  return dependencies.findLast(({ placement }) => placement.regions.length > 0)?.placement.app ?? "";
}

function countMachines(dependencies: readonly AppSnapshot[]): number {
  const regions = dependencies.flatMap(({ placement }) => placement.regions);
  return regions.reduce((sum, { instances }) => sum + instances.length, 0);
}
