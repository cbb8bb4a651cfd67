/**
 * Supplies the registrar with the services of this host's Consul agent, for `--from-consul`. Consul keeps running the
 * health checks, and the registrar writes one row to Patina for each service.
 *
 * `watch` polls Consul, and wakes the registrar when the services change. The registrar then calls `list`.
 */
import { setTimeout as delay } from "node:timers/promises";
import { AppError, messageOf } from "@patina/base";
import type { Listing, Source } from "../listing.ts";
import { AgentPoller } from "./agent-poller.ts";
import { type Entries, listingOf } from "./agent-state.ts";
import { blindSpotsOf, type FollowingWorker } from "./blind-spots.ts";
import { CONFIRM_AFTER_MS, ConfirmedServices, type Names } from "./confirmed-services.ts";
import { ANY_NAME, type ConsulApi } from "./consul-api.ts";

/** Consul's agent is polled, because its lists do not support blocking queries. */
const POLL_EVERY_MS = 500;

export class FollowedConsul implements Source {
  readonly #api: ConsulApi;
  /** Fetches the services that currently have a row in Patina. */
  readonly #readRows: () => Promise<Names>;
  readonly #worker: FollowingWorker;
  readonly #poller: AgentPoller;
  /** The services as confirmed over several polls. A single poll can miss a service, as during `consul reload`. */
  readonly #confirmed: ConfirmedServices;
  /** The error of the last poll by `watch`, if that poll failed. */
  #failure: Error | undefined;
  #lastUpdate: Promise<unknown> = Promise.resolve();

  constructor(api: ConsulApi, readRows: () => Promise<Names>, worker: FollowingWorker) {
    this.#api = api;
    this.#readRows = readRows;
    this.#worker = worker;
    this.#poller = new AgentPoller(api);
    this.#confirmed = new ConfirmedServices(api, this.#poller);
  }

  /**
   * Returns the confirmed services. Throws if Consul no longer lists a service that has a row, but has not confirmed
   * that the service is gone.
   */
  async list(): Promise<Listing> {
    const rows = await this.#readRows();
    try {
      const entries = await this.#runExclusively(async () => {
        // If the last poll failed, fail at once instead of waiting for Consul again. During such a wait, the registrar
        // would keep sending heartbeats, and Patina would go on trusting rows that may be out of date.
        if (this.#failure !== undefined) throw this.#failure;
        // Poll until each row's service is confirmed as present or gone. A restarted registrar has confirmed nothing
        // yet, so without these polls it would get an empty list, and delete every row.
        await this.#confirmed.pollUntilRowsConfirmed(rows);
        return this.#confirmed.entries;
      });
      // Consul filters out the services that the ACL token may not read. Older versions do so silently, so also test
      // whether the token may read every service.
      const isFiltered = this.#poller.access.isFiltered || !(await this.#api.mayRead(ANY_NAME));
      const { problems, ...listing } = listingOf(entries);
      // Warn if the token hides services, or if Consul's agent is on another host.
      const accessWarnings = blindSpotsOf({ ...this.#poller.access, isFiltered }, this.#worker);
      return { ...listing, problems: [...accessWarnings, ...problems] };
    } catch (cause) {
      // The registrar logs only an error's message, so append the hint to the message.
      throw cause instanceof AppError ? new Error(`${cause.message}. ${cause.hint}`, { cause }) : cause;
    }
  }

  /** Polls Consul until `signal` aborts, and calls `onChanged` whenever the services or the error message change. */
  async watch(onChanged: () => void, signal: AbortSignal): Promise<void> {
    const update = async (): Promise<Entries | string> => {
      this.#failure = undefined;
      return this.#confirmed.update().catch((thrown: unknown) => {
        this.#failure = thrown instanceof Error ? thrown : new Error(messageOf(thrown));
        return this.#failure.message;
      });
    };
    // `update` returns the same object for as long as the services are unchanged, so `!==` detects a change.
    for (let previousResult: unknown; !signal.aborted;) {
      const result = await this.#runExclusively(update);
      if (result !== previousResult) onChanged();
      previousResult = result;
      // `isSettled` is false while a change needs another poll to confirm it. That poll runs after `CONFIRM_AFTER_MS`.
      const pauseMs = this.#confirmed.isSettled || this.#failure !== undefined ? POLL_EVERY_MS : CONFIRM_AFTER_MS;
      await delay(pauseMs, 0, { signal }).catch(() => undefined); // An abort ends the pause.
    }
  }

  /** Runs one update at a time, so that an older result never overwrites a newer one. */
  async #runExclusively<T>(update: () => Promise<T>): Promise<T> {
    const result = this.#lastUpdate.then(update);
    this.#lastUpdate = result.catch(() => undefined); // Its caller gets the error.
    return result;
  }
}
