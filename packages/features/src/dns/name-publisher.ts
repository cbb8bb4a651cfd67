/**
 * Resolves DNS names on the main thread for the DNS thread, which caches the results and answers the clients.
 *
 * 1. A client first queries `web.internal`, so the DNS thread sends a question. `answer` reads a snapshot of the app
 *    `web` from the view (the agent's cache of apps), and sends back the name's "meaning", such as a list of machines.
 * 2. The snapshot becomes one of the name's `dependencies`. When `web` changes, `#onAppChanged` invalidates the name.
 * 3. `#refresh` resolves the name again in the background, and sends the new meaning.
 */
import { AppError } from "@patina/base";
import { type AppChangeKind, type AppSnapshot, defaultViewConfig } from "@patina/view";
import { NameSync, type NameSyncOptions } from "./name-sync.js";
import { type Meaning, type NameOptions, NameResolution } from "./names.js";
import { caseSensitiveKey, type NameQuestion, type SentMeaning } from "./protocol.js";
import { type PublishedName, PublishedNames } from "./published-names.js";
import type { Bytes } from "./wire.js";

export interface PublisherOptions extends NameOptions, NameSyncOptions {
  readonly onFault: (thrown: unknown) => void;
}

/** The most questions that may be waiting for an app's data at once. Further such questions get SERVFAIL. */
const WAITING_MAX = 1024;
/**
 * How many times one question may wait before it gets SERVFAIL. A question may wait for several apps in turn: `web.fra`
 * can mean the app `web.fra` or the app `web` in fra, and each app may be tried in two spellings.
 */
const WAITS_MAX = 5;
const PENDING_RETRY_MS = 250;

/** Names the app whose data has to arrive before a name can be resolved. */
type Pending = Extract<Meaning, { kind: "pending" }>;

export class NamePublisher {
  readonly #options: PublisherOptions;
  readonly #names = new PublishedNames((name) => this.#onRemoved(name));
  /**
   * Controls the DNS thread's cache. `invalidate` stops the thread from serving a name, and schedules `#refresh` for
   * that name. `markCurrentIfLatest` lets the thread serve the name again.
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
      for (const snapshot of name.dependencies) snapshot.keepSubscribed(nowMs);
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
    const cached = this.#names.get(question.lowerName) ?? this.#names.get(caseSensitiveKey(question.name));
    const isUnchanged =
      cached?.regions === this.#options.view.regions &&
      cached.dependencies.every((snapshot) => snapshot.touchAndCheckServable(nowMs));
    if (!isUnchanged) return this.#resolveAndSend(question, cached, nowMs);
    cached.askedMs = nowMs;
    this.#dnsThread.markCurrentIfLatest(cached);
    return cached;
  }

  #waitForApp({ app, need }: Pending, question: NameQuestion, waits: number): void {
    const answerAgain = (): void => {
      this.#waitingQuestions--;
      this.answer(question, waits + 1);
    };
    this.#options.view.whenLoaded(app, answerAgain, need); // Calls back once the app is no longer pending.
    this.#waitingQuestions++;
  }

  /** Resolves a name, and caches the result in place of `before`. Throws `too-many` if the view is full. */
  #resolveAndSend(question: NameQuestion, before: PublishedName | undefined, askedMs: number): PublishedName | Pending {
    const { meaning, dependencies, dependsOnCase } = new NameResolution(question.labels, this.#options);
    if (meaning.kind === "pending") return meaning;
    const sent = forDnsThread(meaning, question, dependencies);
    const hasRecords = meaning.kind === "exists" && meaning.places.length > 0;
    // While routers are down, `web` may be unknown although `Web` is known. A lower-case key would apply the result
    // "unknown" to both spellings, so an unknown name gets a case-sensitive key.
    const isCaseSensitive = dependsOnCase || meaning.kind === "unknown";
    const name: PublishedName = {
      key: isCaseSensitive ? caseSensitiveKey(question.name) : question.lowerName,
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
    // An `age` change leaves the machines as they are, and changes only how stale the data is. The DNS thread keeps
    // serving the records. Otherwise, during a bulk load, queries would constantly wait for the busy main thread. A
    // name without records is still invalidated, because a stale agent must not claim that an app has no machines.
    const areRecordsStillValid = change === "age" && hasRecords;
    if (areRecordsStillValid) this.#dnsThread.refreshWhileServing(name);
    else this.#dnsThread.invalidate(name);
  }

  /** Resolves an outdated name again in the background. A refresh does not keep the name's apps subscribed. */
  #refresh(name: PublishedName): void {
    const { view, nowMs } = this.#options;
    // Delete a name that DNS clients no longer query. The view may never drop the name's app, because clients of other
    // protocols may still use the app.
    if (nowMs() - name.askedMs > defaultViewConfig.idleMs) return this.#names.delete(name.key);
    try {
      // A snapshot is renewed, and stays the latest, if the app has changed only in columns that no caller needs.
      const isUnaffected =
        name.regions === view.regions && name.dependencies.every((snapshot) => snapshot.renewAndCheckLatest(nowMs()));
      if (isUnaffected) return this.#dnsThread.markCurrentIfLatest(name);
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

/** Returns the app that a name has matched: of the apps that were tried, the last app that runs in any region. */
function matchedApp(dependencies: readonly AppSnapshot[]): string {
  return dependencies.findLast(({ placement }) => placement.regions.length > 0)?.placement.app ?? "";
}

function countMachines(dependencies: readonly AppSnapshot[]): number {
  const regions = dependencies.flatMap(({ placement }) => placement.regions);
  return regions.reduce((sum, { instances }) => sum + instances.length, 0);
}
