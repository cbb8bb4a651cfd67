/**
 * Handles another agent's request to subscribe to all apps. It fetches the apps' names, which takes a while, and then
 * has that subscriber's outbox send each app.
 */
import type { Outbox } from "./outbox.js";
import type { RecentChanges } from "./recent-changes.js";
import type { FeedOptions } from "./source.js";

interface RequestContext {
  readonly options: FeedOptions;
  readonly recent: RecentChanges;
}

export class AllAppsRequest {
  readonly #context: RequestContext;
  readonly #outbox: Outbox;
  readonly #disconnect: () => void;
  /** Numbers the requests, so that names that arrive for a cancelled request can be ignored. */
  #latestRequest = 0;

  constructor(context: RequestContext, outbox: Outbox, disconnect: () => void) {
    this.#context = context;
    this.#outbox = outbox;
    this.#disconnect = disconnect;
  }

  /** Starts or cancels the subscription. If fetching the names fails, the subscriber is disconnected. */
  handle(wantsAllApps: boolean): void {
    const request = ++this.#latestRequest;
    const isStillWanted = (): boolean => request === this.#latestRequest;
    this.#outbox.setWantsAllApps(wantsAllApps);
    if (!wantsAllApps) return;
    // There is no list of apps on a router, or on an agent that is still catching up with its region. In that case,
    // the subscription is recorded, but this call sends no list.
    const allApps = this.#context.options.source.apps?.();
    allApps?.then(
      (apps) => {
        // A subscriber that has just failed over from another agent lacks only the recent changes, so those go first.
        if (isStillWanted()) this.#outbox.startFullLoad([...this.#context.recent.apps(), ...apps]);
      },
      () => {
        if (isStillWanted()) this.#disconnect();
      },
    );
  }

  /** Call it when the connection closes. */
  abandon(): void {
    this.#latestRequest++;
  }
}
