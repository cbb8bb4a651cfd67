/**
 * Resolves DNS names on the main thread, and publishes what they resolve to (their "meaning") to the DNS thread, which
 * caches them and answers the clients. Meanings come from the view, the agent's cache of subscribed apps. For example:
 *
 * 1. A client queries `web.internal`, which is not cached, so the DNS thread sends a question (`answer`).
 * 2. Once the view has the app `web`, `#publish` resolves the name, and listens for changes of the app.
 * 3. When `web` changes, `NameSync` tells the DNS thread that the name is outdated, and soon calls `#refresh`.
 * 4. When the name is idle or evicted, or the view drops `web`, the DNS thread evicts the name too (`#onRemoved`).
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
 * How often one question may wait for an app before it gets SERVFAIL. A name can be split into app and region in two
 * ways, and each way may need two spellings of the app.
 */
const WAITS_MAX = 5;
const PENDING_RETRY_MS = 250;

/** Names the app whose data has to arrive before a name can be resolved. */
type Pending = Extract<Meaning, { kind: "pending" }>;

export class NamePublisher {
  readonly #options: PublisherOptions;
  readonly #names = new PublishedNames((name) => this.#onRemoved(name));
  readonly #sync: NameSync;
  #waitingQuestions = 0;
  #isClosed = false;

  constructor(options: PublisherOptions) {
    this.#options = options;
    this.#sync = new NameSync(options, this.#names, (name) => this.#refresh(name));
  }

  /** Handles a question from the DNS thread. If the app's data has not arrived yet, it waits and tries again. */
  answer(question: NameQuestion, waits = 0): void {
    if (this.#isClosed) return;
    const mayWait = (): boolean => waits < WAITS_MAX && this.#waitingQuestions < WAITING_MAX;
    let resolved: PublishedName | undefined; // If this stays undefined, the client gets SERVFAIL.
    try {
      const found = this.#resolveForQuery(question);
      if (!isPending(found)) resolved = found;
      else if (mayWait()) return this.#waitForApp(found, question, waits);
    } catch (thrown) {
      this.#report(thrown);
    }
    this.#sync.reply(question.name, resolved);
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
    this.#sync.flush();
  }

  close(): void {
    this.#isClosed = true;
    this.#sync.close();
    this.#names.clear();
  }

  /** Returns the cached name if its apps and the regions are unchanged, and otherwise resolves it again. */
  #resolveForQuery(question: NameQuestion): PublishedName | Pending {
    const nowMs = this.#options.nowMs();
    const cached = this.#names.get(question.lowerName) ?? this.#names.get(exactKey(question.name));
    const isUnchanged =
      cached?.regions === this.#options.view.regions &&
      cached.dependencies.every((snapshot) => snapshot.isCurrent(nowMs));
    if (!isUnchanged) return this.#publish(question, cached, nowMs);
    cached.askedMs = nowMs;
    this.#sync.confirm(cached);
    return cached;
  }

  #waitForApp({ app, need }: Pending, question: NameQuestion, waits: number): void {
    const answerAgain = (): void => {
      this.#waitingQuestions--;
      this.answer(question, waits + 1);
    };
    this.#options.view.settled(app, answerAgain, need);
    this.#waitingQuestions++;
  }

  /** Resolves a name, and caches the result in place of `before`. Throws `too-many` if the view is full. */
  #publish(question: NameQuestion, before: PublishedName | undefined, askedMs: number): PublishedName | Pending {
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
      isCurrent: false, // `#sync` manages this flag, which lets the DNS thread serve the name.
    };
    if (before !== undefined) this.#names.delete(before.key);
    this.#names.add(name, meaning.kind);
    for (const snapshot of dependencies) snapshot.dependents.add(name.listener);
    this.#sync.add(name, sent);
    return name;
  }

  #onAppChanged(name: PublishedName, change: AppChangeKind | "dropped", hasRecords: boolean): void {
    if (change === "dropped") return this.#names.delete(name.key);
    // `age` means that only the estimate of the data's staleness has changed, which DNS records do not state. That
    // happens constantly during a bulk load, when invalidating would make queries wait for the busy main thread.
    // A name without records is still invalidated, because a stale agent must stop denying that there are machines.
    const areRecordsStillValid = change === "age" && hasRecords;
    if (areRecordsStillValid) this.#sync.refreshWhileServing(name);
    else this.#sync.invalidate(name);
  }

  /** Brings an outdated name up to date in the background, without counting that as a use of its apps. */
  #refresh(name: PublishedName): void {
    const { view, nowMs } = this.#options;
    // Drop an idle name here. The view may never drop its app, because other interfaces may still be using it.
    if (nowMs() - name.askedMs > defaultViewConfig.idleMs) return this.#names.delete(name.key);
    try {
      // `recheck` succeeds if the change concerned only columns that do not affect the name.
      if (name.regions === view.regions && name.dependencies.every((snapshot) => snapshot.recheck(nowMs())))
        return this.#sync.confirm(name);
      const found = view.inBackground(() => this.#publish(name.question, name, name.askedMs));
      if (isPending(found) && this.#names.includes(name)) this.#sync.retryAt(name, nowMs() + PENDING_RETRY_MS);
    } catch (thrown) {
      this.#names.delete(name.key);
      this.#report(thrown);
    }
  }

  #onRemoved(name: PublishedName): void {
    for (const snapshot of name.dependencies) snapshot.dependents.delete(name.listener);
    this.#sync.evict(name);
  }

  /** Reports unexpected errors. An `AppError` is expected here, and only means that the view is full. */
  #report(thrown: unknown): void {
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

/** Several apps may have been tried for a name, such as `web` and `web.fra`. The last that has any region matched. */
function matchedApp(dependencies: readonly AppSnapshot[]): string {
  return dependencies.findLast(({ placement }) => placement.regions.length > 0)?.placement.app ?? "";
}

function countMachines(dependencies: readonly AppSnapshot[]): number {
  const regions = dependencies.flatMap(({ placement }) => placement.regions);
  return regions.reduce((sum, { instances }) => sum + instances.length, 0);
}
