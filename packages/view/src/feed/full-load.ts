/**
 * Sends every app once to an agent that has just subscribed to all apps. A small app fits in one message. A large app
 * is sent in pieces, as a "transfer", which stays in memory until its last piece is sent. A load has three phases:
 *
 * 1. Send each app, but defer a large app if too many transfers are running.
 * 2. Send the deferred apps as the transfers finish.
 * 3. Once every app has been delivered, send `{"whole":true}`.
 */
import type { PacedOutput } from "./paced-output.js";
import type { Subscriptions } from "./subscriptions.js";
import type { Transfers } from "./transfers.js";

const LOADING_TRANSFERS_MAX = 4;

export class FullLoad {
  readonly #output: PacedOutput;
  readonly #subscriptions: Subscriptions;
  /** All running transfers to this subscriber, by app. They include ordinary updates that are not part of the load. */
  readonly #transfers: Transfers["byApp"];
  readonly #sendApp: (app: string) => void;
  /** The apps that are left in the first phase. Undefined while no load is running. */
  #remaining: Set<string> | undefined;
  readonly #deferred = new Set<string>();

  constructor(output: PacedOutput, subscriptions: Subscriptions, transfers: Transfers, sendApp: (app: string) => void) {
    this.#output = output;
    this.#subscriptions = subscriptions;
    this.#transfers = transfers.byApp;
    this.#sendApp = sendApp;
  }

  start(apps: Iterable<string>): void {
    this.#remaining = new Set(apps);
  }

  cancel(): void {
    this.#remaining = undefined;
    this.#deferred.clear();
  }

  /** Whether `advance` has something to do now. */
  get canAdvance(): boolean {
    if (this.#remaining === undefined || !this.#output.hasRoomForLoad) return false;
    if (this.#remaining.size > 0) return true; // Phase 1.
    if (this.#deferred.size > 0) return this.#transfers.size < LOADING_TRANSFERS_MAX; // Phase 2.
    // Phase 3 waits for the load's transfers, but not for ordinary updates. The load's apps still have `mustSend` set.
    return [...this.#transfers.keys()].every((app) => this.#subscriptions.get(app)?.mustSend !== true);
  }

  /** Sends or defers one app, or finishes the load. Returns false if the load has to wait, or is over. */
  advance(): boolean {
    if (this.#remaining === undefined || !this.canAdvance) return false;
    const queue = this.#remaining.size > 0 ? this.#remaining : this.#deferred;
    const [app] = queue;
    if (app === undefined) {
      // Both queues are empty, so this is phase 3.
      this.#remaining = undefined;
      this.#output.send('{"whole":true}');
      return false;
    }
    queue.delete(app);
    this.#sendOrDefer(app);
    return true;
  }

  #sendOrDefer(app: string): void {
    const subscription = this.#subscriptions.getOrAdd(app);
    subscription.mustSend = true; // Sends the app even if it is unchanged. The flag stays set until the delivery.
    const hasRoomForTransfer = this.#transfers.size < LOADING_TRANSFERS_MAX || this.#transfers.has(app);
    if (hasRoomForTransfer) return this.#sendApp(app);
    // Only a small app can be sent now. `joinTopic` returns the app's state, which shows whether the app is large.
    const sharedAppState = this.#subscriptions.joinTopic(app, subscription);
    if (sharedAppState?.isLarge() === true) this.#deferred.add(app);
    else this.#sendApp(app);
  }
}
