/**
 * Sends every app once to a subscriber that has asked a feed for all apps. The subscriber's `Outbox` calls `advance`
 * whenever it has nothing more urgent to send. A load has three phases:
 *
 * 1. Send each app. A large app needs a long message (a "transfer"), and is deferred if too many are in memory.
 * 2. Send the deferred apps as the transfers finish.
 * 3. Once every app has been delivered, tell the subscriber so with `{"whole":true}`.
 */
import type { PacedOutput } from "./paced-output.js";
import type { Subscriptions } from "./subscriptions.js";
import type { Transfers } from "./transfers.js";

const LOADING_TRANSFERS_MAX = 4;

export class FullLoad {
  readonly #output: PacedOutput;
  readonly #subscriptions: Subscriptions;
  /** The unfinished transfers to this subscriber, by app. Some may carry later updates, and not belong to the load. */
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

  get canAdvance(): boolean {
    if (this.#remaining === undefined || !this.#output.hasRoomForLoad) return false;
    if (this.#remaining.size > 0) return true; // Phase 1.
    if (this.#deferred.size > 0) return this.#transfers.size < LOADING_TRANSFERS_MAX; // Phase 2.
    // Phase 3 waits for the load's own transfers, which `#sendOrDefer` has marked with `mustSend`.
    return [...this.#transfers.keys()].every((app) => this.#subscriptions.get(app)?.mustSend !== true);
  }

  /** Sends or defers one app. Returns false if the load has to wait, or is over. */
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
    subscription.mustSend = true; // The app's delivery clears this.
    const hasRoomForTransfer = this.#transfers.size < LOADING_TRANSFERS_MAX || this.#transfers.has(app);
    if (hasRoomForTransfer) return this.#sendApp(app);
    // Only a small app can be sent now. To learn its size, get the state that all the app's subscribers share.
    const sharedAppState = this.#subscriptions.joinTopic(app, subscription);
    if (sharedAppState?.isLarge() === true) this.#deferred.add(app);
    else this.#sendApp(app);
  }
}
