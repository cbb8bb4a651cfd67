/**
 * Holds a router's subscriptions on behalf of its workers ("readers"), and keeps one worker from using up the router's
 * capacity (`appsMax`). Each worker has two quotas, which apply only when room gets short: one for all its
 * subscriptions, and one for "unknown names", such as typos, which belong to no app. A worker can always join a
 * subscription that the router already has.
 */
import { AppError, must } from "@patina/base";
import type { View, ViewConfig } from "@patina/view";

export interface HeldAppsOptions {
  readonly view: View;
  readonly config: ViewConfig;
  /** Whether no app has this name. False until the router's index is fully loaded. */
  readonly isUnknown: (app: string) => boolean;
  readonly onChanged: (app: string) => void;
}

interface Subscription {
  readers: number;
  readonly stop: () => void;
}

/** What one worker currently uses. */
interface Share {
  /** The number of the worker's subscriptions. */
  apps: number;
  /** The names that were unknown when the worker subscribed. Some may have become apps since. */
  readonly names: Set<string>;
}

/** `QUOTA.names` applies once the unknown names of all workers take this fraction of `appsMax`. */
const NAMES_PART = 0.1;
/** `QUOTA.apps` applies once the subscriptions of all workers take this fraction of `appsMax`. */
const OPEN_PART = 0.9;
const QUOTA = { names: 10, apps: 100 };

export class HeldApps {
  readonly #options: HeldAppsOptions;
  readonly #subscriptions = { endpoints: new Map<string, Subscription>(), rows: new Map<string, Subscription>() };
  readonly #unknownNames = new Set<string>();
  readonly #sharesByWorker = new WeakMap<object, Share>();

  constructor(options: HeldAppsOptions) {
    this.#options = options;
  }

  /** Subscribes the worker to the app's endpoint columns or its whole rows, until `release`. Throws `too-many`. */
  hold(app: string, need: "endpoints" | "rows", reader: object): void {
    const share = this.#sharesByWorker.get(reader) ?? { apps: 0, names: new Set() };
    this.#sharesByWorker.set(reader, share);
    const isFirstSubscriber = !this.#isSubscribed(app);
    const isUnknownName = isFirstSubscriber && this.#options.isUnknown(app);
    // Workers share the router's subscription to an app, so the quotas apply only to the app's first subscriber.
    if (isFirstSubscriber) this.#assertWithinQuota(share, isUnknownName);
    const subscription = this.#subscriptions[need].get(app) ?? { readers: 0, stop: this.#watch(app, need) };
    this.#subscriptions[need].set(app, subscription);
    subscription.readers++;
    share.apps++;
    if (isUnknownName) this.#unknownNames.add(app);
    if (this.#unknownNames.has(app)) share.names.add(app);
  }

  release(app: string, need: "endpoints" | "rows", reader: object): void {
    const share = must(this.#sharesByWorker.get(reader), "a reader's share");
    const subscription = must(this.#subscriptions[need].get(app), "a held app");
    share.apps--;
    share.names.delete(app);
    if (--subscription.readers > 0) return;
    subscription.stop();
    this.#subscriptions[need].delete(app);
    if (!this.#isSubscribed(app)) this.#unknownNames.delete(app);
  }

  #isSubscribed(app: string): boolean {
    return this.#subscriptions.endpoints.has(app) || this.#subscriptions.rows.has(app);
  }

  #assertWithinQuota(share: Share, isUnknownName: boolean): void {
    const { appsMax } = this.#options.config;
    const refuse = (what: string): never => {
      throw new AppError(
        "too-many",
        `this router subscribes to too many ${what}, and this worker has used up its share of them`,
      );
    };
    const total = this.#subscriptions.endpoints.size + this.#subscriptions.rows.size;
    const isNearlyFull = total >= appsMax * OPEN_PART;
    if (isNearlyFull && share.apps >= QUOTA.apps) refuse("apps");
    if (!isUnknownName || this.#unknownNames.size < appsMax * NAMES_PART) return;
    // Count the worker's unknown names against its quota. On the way, forget the names that have become apps.
    let stillUnknownCount = 0;
    for (const name of share.names) {
      if (!this.#unknownNames.has(name)) share.names.delete(name);
      else if (++stillUnknownCount >= QUOTA.names) refuse("unknown names");
    }
  }

  /** Subscribes to the app in the router's cache, and returns the function that unsubscribes. */
  #watch(app: string, need: "endpoints" | "rows"): () => void {
    const { view, onChanged } = this.#options;
    const listener = (): void => {
      if (this.#unknownNames.has(app) && view.isKnown(app)) this.#unknownNames.delete(app);
      onChanged(app);
    };
    return view.watch(app, listener, need);
  }
}
