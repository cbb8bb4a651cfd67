/**
 * The registrar's source for `--from-consul`. It mirrors the services of this host's real Consul agent, which keeps
 * running their health checks.
 *
 * `watch` polls Consul, and wakes the registrar when the result changes. The registrar then calls `list`, and makes the
 * worker's rows match. A single poll can miss a service that still exists, for example during `consul reload`, so both
 * methods use only what `ConfirmedServices` has confirmed over several polls.
 */
import { setTimeout as delay } from "node:timers/promises";
import { AppError, messageOf } from "@patina/base";
import type { Listing, Source } from "../listing.js";
import { AgentPoller } from "./agent-poller.js";
import { type Entries, listingOf } from "./agent-state.js";
import { blindSpotsOf, type FollowingWorker } from "./blind-spots.js";
import { CONFIRM_AFTER_MS, ConfirmedServices, type Names } from "./confirmed-services.js";
import { ANY_NAME, type ConsulApi } from "./consul-api.js";

/** Consul's agent is polled, because its lists do not support blocking queries. */
const POLL_EVERY_MS = 500;

export class FollowedConsul implements Source {
  readonly #api: ConsulApi;
  /** Fetches the services that currently have a row in Patina. */
  readonly #readRows: () => Promise<Names>;
  readonly #worker: FollowingWorker;
  readonly #poller: AgentPoller;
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

  /** Returns the services. Throws if one that has a row is missing, and Consul has not confirmed that it is gone. */
  async list(): Promise<Listing> {
    const rows = await this.#readRows();
    try {
      const entries = await this.#runExclusively(async () => {
        // Do not wait again for a hanging Consul. Until this call fails, the registrar keeps renewing its lease, which
        // tells the agent that the rows are current.
        if (this.#failure !== undefined) throw this.#failure;
        // Poll until each row's service is confirmed as present or gone. Otherwise a restart would delete every row.
        await this.#confirmed.resolveRows(rows);
        return this.#confirmed.entries;
      });
      // Older versions of Consul do not say that they have filtered a list, so also test the token's permission.
      const isFiltered = this.#poller.access.isFiltered || !(await this.#api.mayRead(ANY_NAME));
      const { problems, ...listing } = listingOf(entries);
      // Warn if the token hides services, or if Consul's agent is on another host.
      const accessWarnings = blindSpotsOf({ ...this.#poller.access, isFiltered }, this.#worker);
      return { ...listing, problems: [...accessWarnings, ...problems] };
    } catch (cause) {
      // The registrar logs only an error's message, so add the hint to it.
      throw cause instanceof AppError ? new Error(`${cause.message}. ${cause.hint}`, { cause }) : cause;
    }
  }

  async watch(onChanged: () => void, signal: AbortSignal): Promise<void> {
    const update = async (): Promise<Entries | string> => {
      this.#failure = undefined;
      return this.#confirmed.update().catch((thrown: unknown) => {
        this.#failure = thrown instanceof Error ? thrown : new Error(messageOf(thrown));
        return this.#failure.message;
      });
    };
    // A result is the confirmed services or an error message. Both stay identical for as long as nothing changes.
    for (let previousResult: unknown; !signal.aborted;) {
      const result = await this.#runExclusively(update);
      if (result !== previousResult) onChanged();
      previousResult = result;
      // `isSettled` is false while a change awaits confirmation by the next poll, which has its own delay.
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
