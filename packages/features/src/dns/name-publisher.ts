/**
 * Resolves DNS names on the main thread for the DNS thread, which caches the results and answers the clients.
 *
 * 1. A client first queries `web.internal`, so the DNS thread sends a question. `answer` reads a snapshot of the app
 *    `web` from the view, and sends back the name's "meaning", such as a list of machines.
 * 2. The snapshot becomes one of the name's `dependencies`. When `web` changes, `#onAppChanged` invalidates the name.
 * 3. `#refresh` resolves the name again in the background, and sends the new meaning.
 *
 * The DNS thread serves a current name by itself. For an outdated name, each query has to ask the main thread, which
 * may be waiting for the disk, so the refresh comes as soon as possible. `flush` sends all updates in one message.
 *
 * After a switch to restored data, the new agent's publisher inherits the cache, and resolves every name again.
 */
import { AppError } from "@patina/base";
import { type AppChangeKind, type AppSnapshot, defaultViewConfig, type View } from "@patina/view";
import { type Meaning, type NameOptions, resolveName } from "./names.ts";
import { caseSensitiveKey, type NameQuestion, type NameState, type SentMeaning, type ToDnsThread } from "./protocol.ts";
import { type InheritedName, type PublishedName, PublishedNames } from "./published-names.ts";
import { RefreshScheduler } from "./refresh-scheduler.ts";
import type { Bytes } from "./wire.ts";

export interface PublisherOptions extends NameOptions {
  /** The view's clock. */
  readonly nowMs: () => number;
  readonly send: (message: ToDnsThread) => void;
  readonly onFault: (thrown: unknown) => void;
  /** Whether the agent has just switched to restored data, and calls apps unknown until its peers have reconnected. */
  readonly isSettling?: () => boolean;
}

/** The most questions that may be waiting for an app's data at once. Further such questions get SERVFAIL. */
const WAITING_MAX = 1024;
/**
 * How many times one question may wait before it gets SERVFAIL. A question may wait for several apps in turn: `web.fra`
 * can mean the app `web.fra` or the app `web` in fra, and each app may be tried in two spellings.
 */
const WAITS_MAX = 5;
/** The shortest interval between checks for expired names, because each check scans all names that can expire. */
const EXPIRY_STEP_MS = 50;
const PENDING_RETRY_MS = 250;
/** For this long after a switch, an inherited name keeps its cached answer if the new agent calls its app unknown. */
const INHERITED_MS_MAX = 15_000;
/** Even an agent that is not settling needs a moment to load its index, or to reach the routers again. */
const RECONNECT_MS = 2000;
const UNSETTLED_RETRY_MS = 50;
/** How long a question to a starting agent waits for a peer's list. It leaves a busy main thread time to reply within 200 ms. */
const LENDER_WAIT_MS = 150;
const LENDER_RETRY_MS = 5;

/**
 * Names the app whose data has to arrive before a name can be resolved. Otherwise, a switch leaves the name `unsettled`,
 * or a starting agent has only a `provisional` list.
 */
type Pending =
  | Extract<Meaning, { kind: "pending" }>
  | { readonly kind: "unsettled" }
  | { readonly kind: "provisional" };

export class NamePublisher {
  readonly #options: PublisherOptions;
  readonly #names = new PublishedNames((name) => this.#onRemoved(name));
  readonly #refreshes: RefreshScheduler;
  /** An app's data may be valid only for a while, so these names must be resolved again even without a change. */
  readonly #expiresAtMs = new Map<PublishedName, number>();
  #nextExpiryCheckMs = Infinity;
  /** Updates of one name are merged: a name that is evicted and then added again is sent only as added. */
  #unsentStates = new Map<Bytes, NameState | null>();
  #unsentAnswers: [name: Bytes, key: Bytes | null][] = [];
  #regionsAtLastFlush: View["regions"];
  /** True while a flush is scheduled or running, so that `#flushSoon` does not schedule another. */
  #isFlushDue = false;
  #waitingQuestions = 0;
  #switchedMs = -Infinity;
  #isClosed = false;

  constructor(options: PublisherOptions) {
    this.#options = options;
    this.#regionsAtLastFlush = options.view.regions;
    this.#refreshes = new RefreshScheduler(
      options.nowMs,
      (name) => this.#refresh(name),
      () => this.#flushSoon(),
    );
  }

  /** Takes over the names that the previous agent has left in the cache. From now on, none is served unchecked. */
  inherit(names: readonly InheritedName[]): void {
    this.#switchedMs = this.#options.nowMs();
    const { regions } = this.#options.view;
    for (const inherited of names.toReversed()) {
      const name = { ...inherited, isInherited: true, dependencies: [], regions, listener: () => {}, isCurrent: true };
      this.#names.add(name);
      this.#invalidate(name);
    }
    this.flush();
  }

  /** Handles a question from the DNS thread. If the app's data has not arrived yet, it waits and tries again. */
  answer(question: NameQuestion, waits = 0, askedMs = this.#options.nowMs()): void {
    if (this.#isClosed) return;
    const mayWait = (): boolean => waits < WAITS_MAX && this.#waitingQuestions < WAITING_MAX;
    let resolved: PublishedName | undefined; // If this stays undefined, the client gets SERVFAIL.
    try {
      const found = this.#getCachedOrResolve(question, this.#options.nowMs() - askedMs >= LENDER_WAIT_MS);
      if (!isPending(found)) resolved = found;
      // The DNS thread limits the number of open questions.
      else if (found.kind === "provisional")
        return void setTimeout(() => this.answer(question, waits, askedMs), LENDER_RETRY_MS);
      else if (found.kind === "unsettled" || (!mayWait() && this.#isUnsettled()))
        return void setTimeout(() => this.answer(question, waits), UNSETTLED_RETRY_MS);
      else if (mayWait()) return this.#waitForApp(found, question, waits);
    } catch (thrown) {
      this.#reportIfUnexpected(thrown);
    }
    this.#unsentAnswers.push([question.name, resolved?.key ?? null]);
    this.#flushSoon();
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
    if (this.#isClosed) return;
    this.#isFlushDue = true;
    const { regions } = this.#options.view;
    const nowMs = this.#options.nowMs();
    // A new region can change any name: once fra exists, `web.fra` may mean the app `web` in fra.
    if (regions !== this.#regionsAtLastFlush) for (const name of this.#names.all()) this.#invalidate(name);
    this.#regionsAtLastFlush = regions;
    this.#invalidateExpired(nowMs);
    this.#refreshes.refreshDuringFlush();
    if (this.#unsentStates.size + this.#unsentAnswers.length > 0) {
      this.#options.send({ kind: "names", states: this.#unsentStates, answers: this.#unsentAnswers });
      this.#unsentStates = new Map();
      this.#unsentAnswers = [];
    }
    this.#isFlushDue = false;
    this.#refreshes.planNextStep(this.#nextExpiryCheckMs);
  }

  /** Returns the names that stay in the DNS thread's cache, the most recently used first. */
  close(): InheritedName[] {
    this.flush();
    this.#isClosed = true;
    this.#refreshes.close();
    const names = this.#names.all();
    this.#names.clear();
    return names.map(({ key, question, kind, machines, askedMs }) => ({ key, question, kind, machines, askedMs }));
  }

  /** Whether an app may be unknown only because of the switch. */
  #isUnsettled(): boolean {
    const sinceMs = this.#options.nowMs() - this.#switchedMs;
    return sinceMs < RECONNECT_MS || (sinceMs < INHERITED_MS_MAX && this.#options.isSettling?.() === true);
  }

  /** Returns the cached name if its apps and the regions are unchanged, and otherwise resolves it again. */
  #getCachedOrResolve(question: NameQuestion, isOverdue: boolean): PublishedName | Pending {
    const nowMs = this.#options.nowMs();
    const cached = this.#names.get(question.lowerName) ?? this.#names.get(caseSensitiveKey(question.name));
    const isUnchanged =
      cached?.regions === this.#options.view.regions &&
      !cached.isInherited &&
      cached.dependencies.every((snapshot) => !snapshot.isProvisional && snapshot.touchAndCheckServable(nowMs));
    if (!isUnchanged) return this.#resolveAndSend(question, cached, nowMs, isOverdue);
    cached.askedMs = nowMs;
    this.#markCurrentIfLatest(cached);
    return cached;
  }

  #waitForApp({ app, need }: Extract<Pending, { kind: "pending" }>, question: NameQuestion, waits: number): void {
    const answerAgain = (): void => {
      this.#waitingQuestions--;
      this.answer(question, waits + 1);
    };
    this.#options.view.whenLoaded(app, answerAgain, need);
    this.#waitingQuestions++;
  }

  /** Resolves a name, and caches the result in place of `before`. Throws `too-many` if the view is full. */
  #resolveAndSend(
    question: NameQuestion,
    before: PublishedName | undefined,
    askedMs: number,
    isOverdue = false,
  ): PublishedName | Pending {
    const { meaning, dependencies, dependsOnCase } = resolveName(question.labels, this.#options);
    if (!isOverdue && dependencies.some((it) => it.isProvisional)) return { kind: "provisional" };
    if (meaning.kind === "pending") return meaning;
    const isUnknown = meaning.kind === "unknown" && meaning.reason === undefined;
    const mayKeep = before?.isInherited === true && this.#options.nowMs() - this.#switchedMs < INHERITED_MS_MAX;
    const kept = isUnknown && mayKeep ? before : undefined;
    const isUnsettled = this.#isUnsettled() || dependencies.some((it) => it.isUnsettled);
    if (isUnknown && kept === undefined && isUnsettled) return { kind: "unsettled" };
    const sent = kept === undefined ? JSON.stringify(forDnsThread(meaning, question, dependencies)) : undefined;
    const hasRecords = meaning.kind === "exists" && meaning.places.length > 0;
    // While routers are down, `web` may be unknown although `Web` is known. A lower-case key would apply the result
    // "unknown" to both spellings, so an unknown name gets a case-sensitive key.
    const isCaseSensitive = dependsOnCase || meaning.kind === "unknown";
    const name: PublishedName = {
      key: kept?.key ?? (isCaseSensitive ? caseSensitiveKey(question.name) : question.lowerName),
      question: kept?.question ?? question,
      kind: kept?.kind ?? meaning.kind,
      isInherited: kept !== undefined,
      dependencies,
      regions: this.#options.view.regions,
      machines: kept?.machines ?? countMachines(dependencies),
      listener: (change) => this.#onAppChanged(name, change, hasRecords),
      askedMs,
      isCurrent: false,
    };
    if (before !== undefined) this.#names.delete(before.key);
    this.#names.add(name);
    for (const snapshot of dependencies) snapshot.dependents.add(name.listener);
    this.#unsentStates.set(name.key, { meaning: sent, isCurrent: false });
    this.#markCurrentIfLatest(name);
    return name;
  }

  #onAppChanged(name: PublishedName, change: AppChangeKind | "dropped", hasRecords: boolean): void {
    if (change === "dropped") return this.#names.delete(name.key); // The view no longer caches the app.
    // An `age` change leaves the machines as they are, and changes only how stale the data is. The DNS thread keeps
    // serving the records. Otherwise, during a bulk load, queries would constantly wait for the busy main thread. A
    // name without records is still invalidated, because a stale agent must not claim that an app has no machines.
    const areRecordsStillValid = change === "age" && hasRecords;
    if (!areRecordsStillValid) return this.#invalidate(name);
    this.#refreshes.add(name);
    this.#flushSoon();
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
        !name.isInherited &&
        name.regions === view.regions &&
        name.dependencies.every((snapshot) => !snapshot.isProvisional && snapshot.renewAndCheckLatest(nowMs()));
      if (isUnaffected) return this.#markCurrentIfLatest(name);
      const found = view.inBackground(() => this.#resolveAndSend(name.question, name, name.askedMs));
      if (isPending(found) && this.#names.includes(name)) {
        this.#setState(name, "outdated");
        this.#expireAt(name, nowMs() + PENDING_RETRY_MS);
      }
    } catch (thrown) {
      this.#names.delete(name.key);
      this.#reportIfUnexpected(thrown);
    }
  }

  #onRemoved(name: PublishedName): void {
    for (const snapshot of name.dependencies) snapshot.dependents.delete(name.listener);
    this.#refreshes.delete(name);
    this.#expiresAtMs.delete(name);
    this.#unsentStates.set(name.key, null);
    this.#flushSoon();
  }

  /** Reports unexpected errors. An `AppError` is expected here, and only means that the view is full. */
  #reportIfUnexpected(thrown: unknown): void {
    if (!(thrown instanceof AppError)) this.#options.onFault(thrown);
  }

  /** If the name was not resolved from its apps' latest snapshots (`dependencies`), it becomes outdated instead. */
  #markCurrentIfLatest(name: PublishedName): void {
    const nowMs = this.#options.nowMs();
    // For a moment after a very large app changes, the view still returns the previous snapshot. That is good enough
    // for the queries that are waiting now, but must not be served from the cache afterwards. Nor must a provisional list.
    if (!name.dependencies.every((snapshot) => !snapshot.isProvisional && snapshot.isLatest(nowMs)))
      return this.#invalidate(name);
    this.#refreshes.delete(name);
    const keptUntilMs = name.isInherited ? this.#switchedMs + INHERITED_MS_MAX : Infinity;
    this.#expireAt(name, Math.min(keptUntilMs, ...name.dependencies.map(({ expiresAtMs }) => expiresAtMs)));
    this.#setState(name, "current");
  }

  /** Marks a name as outdated. The refresh is only queued, because the app's change may still be half applied. */
  #invalidate(name: PublishedName): void {
    this.#refreshes.add(name);
    this.#expiresAtMs.delete(name);
    this.#setState(name, "outdated");
  }

  #setState(name: PublishedName, state: "current" | "outdated"): void {
    const isCurrent = state === "current";
    if (name.isCurrent !== isCurrent)
      this.#unsentStates.set(name.key, { meaning: this.#unsentStates.get(name.key)?.meaning, isCurrent });
    name.isCurrent = isCurrent;
    this.#flushSoon();
  }

  #expireAt(name: PublishedName, atMs: number): void {
    if (atMs !== Infinity) this.#expiresAtMs.set(name, atMs);
    this.#nextExpiryCheckMs = Math.min(this.#nextExpiryCheckMs, atMs);
  }

  #invalidateExpired(nowMs: number): void {
    if (nowMs < this.#nextExpiryCheckMs) return;
    let earliestMs = Infinity;
    for (const [name, atMs] of this.#expiresAtMs) {
      if (atMs <= nowMs) this.#invalidate(name);
      else earliestMs = Math.min(earliestMs, atMs);
    }
    this.#nextExpiryCheckMs = Math.max(earliestMs, nowMs + EXPIRY_STEP_MS);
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
