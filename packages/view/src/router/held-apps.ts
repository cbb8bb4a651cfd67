/**
 * Counts the subscriptions that a router holds on behalf of its workers ("readers"), and shares its capacity
 * (`appsMax`) fairly between them. While there is plenty of room, any worker may subscribe to more apps. When room gets
 * short, each worker is limited to a quota, so that one worker's many apps or mistyped names cannot crowd out the rest.
 */
import { AppError, must } from "@patina/base";
import type { ViewConfig } from "../config.js";
import type { View } from "../view.js";

export interface HeldAppsOptions {
  readonly view: View;
  readonly config: ViewConfig;
  /** Whether the name is certain not to be an app, like a typo: the router's index is fully loaded, and lacks it. */
  readonly isUnknown: (app: string) => boolean;
  readonly onChanged: (app: string) => void;
}

interface Subscription {
  readers: number;
  readonly stop: () => void;
}

/** What one worker currently uses. */
interface Share {
  /** The number of its subscriptions. */
  apps: number;
  /** Its subscribed names that were unknown at the time. Some may have become apps since. */
  readonly names: Set<string>;
}

/** Once unknown names take this fraction of `appsMax`, a worker that has `QUOTA.names` of them gets no more. */
const NAMES_PART = 0.1;
/** Once all subscriptions take this fraction of `appsMax`, a worker that has `QUOTA.apps` of them gets no more. */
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
    // The limits apply only to an app that no worker subscribes to yet.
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
    // The router has too many unknown names, so that quota applies. Names that have since become apps do not count.
    let stillUnknownCount = 0;
    for (const name of share.names) {
      if (!this.#unknownNames.has(name)) share.names.delete(name);
      else if (++stillUnknownCount >= QUOTA.names) refuse("unknown names");
    }
  }

  #watch(app: string, need: "endpoints" | "rows"): () => void {
    const { view, onChanged } = this.#options;
    const listener = (): void => {
      if (this.#unknownNames.has(app) && view.isKnown(app)) this.#unknownNames.delete(app);
      onChanged(app);
    };
    return view.watch(app, listener, need);
  }
}
