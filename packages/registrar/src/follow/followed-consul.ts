/**
 * The registrar's source for `--from-consul`. It mirrors the services of this host's real Consul agent, which keeps
 * running their health checks.
 *
 * A service can be missing from Consul's list although it still exists, for example during a reload, or if the token
 * has lost a permission. To avoid deleting its row, each poll passes three filters. `SteadyView` hides the effects of
 * reloads, a change must appear in two consecutive polls, and Consul must explicitly confirm that a service is gone.
 */
import { setTimeout as delay } from "node:timers/promises";
import { AppError, messageOf } from "@patina/base";
import { z } from "zod";
import type { Listing, Source } from "../listing.js";
import {
  agreed,
  type Entries,
  entriesOf,
  isAlike,
  isPlain,
  listedCheck,
  listedService,
  listingOf,
} from "./agent-state.js";
import { blindSpotsOf, type FollowingWorker, type ConsulAccess } from "./blind-spots.js";
import { ANY_NAME, type ConsulApi, fitsPath, HEALTH_STATUSES, healthOfName, TOKEN_HINT } from "./consul-api.js";
import { type ConsulSnapshot, SteadyView } from "./reloading.js";

/** Consul's agent is polled, because its lists do not support blocking queries. */
const POLL_EVERY_MS = 500;
/** The shorter interval while a change is waiting to be confirmed. */
const CONFIRM_AFTER_MS = 150;
/** A listing fails if an existing row's service is neither found nor confirmed as gone after this many polls. */
const POLLS_MAX = 200;
/**
 * How often a service may turn out to exist although the list lacks it. A crash loop can cause that by chance, but
 * hardly this often in a row.
 */
const UNLISTED_TIMES_MAX = 5;

const servicesShape = z.record(z.string(), listedService);
const checksShape = z.record(z.string(), listedCheck);
const healthShape = z.object({ Checks: z.array(listedCheck).nullish() });
const instancesShape = z.array(z.object({ Service: z.object({ ID: z.string() }) }));

/** The names of the services that have a row in Patina, by service id. */
export type Names = ReadonlyMap<string, string>;

export class FollowedConsul implements Source {
  readonly #api: ConsulApi;
  /** Fetches the services that currently have a row in Patina. */
  readonly #readRows: () => Promise<Names>;
  readonly #worker: FollowingWorker;
  readonly #view = new SteadyView();
  #access: ConsulAccess = { isFiltered: false, remoteIp: undefined, node: undefined };
  /** The confirmed services, which `list` returns. */
  #confirmedEntries: Entries = new Map();
  /** The services of the last poll, or undefined before the first. They are confirmed if the next poll agrees. */
  #polledEntries: Entries | undefined;
  /** Whether the last poll left no change waiting to be confirmed. */
  #isSettled = false;
  /** The rows at the last listing. */
  #rows: Names = new Map();
  /** The services whose absence Consul has confirmed, for as long as they have a row. */
  #absentIds = new Set<string>();
  /** For each service id, how often Consul has said that the service exists since it was last listed. */
  readonly #unlistedCounts = new Map<string, number>();
  /** The error of the last poll by `watch`, if that poll failed. */
  #failure: Error | undefined;
  #lastUpdate: Promise<unknown> = Promise.resolve();

  constructor(api: ConsulApi, readRows: () => Promise<Names>, worker: FollowingWorker) {
    this.#api = api;
    this.#readRows = readRows;
    this.#worker = worker;
  }

  /** Returns the services. Throws if one that has a row is missing, and Consul has not confirmed that it is gone. */
  async list(): Promise<Listing> {
    const rows = await this.#readRows();
    try {
      const entries = await this.#inTurn(async () => {
        // Fail at once. Waiting again for a hanging Consul would keep the registrar's lease alive for longer.
        if (this.#failure !== undefined) throw this.#failure;
        await this.#accountFor(rows);
        return this.#confirmedEntries;
      });
      // Older versions of Consul do not say that they have filtered a list, so also test the token's permission.
      const isFiltered = this.#access.isFiltered || !(await this.#api.mayRead(ANY_NAME));
      const { problems, ...listing } = listingOf(entries);
      return { ...listing, problems: [...blindSpotsOf({ ...this.#access, isFiltered }, this.#worker), ...problems] };
    } catch (cause) {
      // The registrar logs only an error's message, so add the hint to it.
      throw cause instanceof AppError ? new Error(`${cause.message}. ${cause.hint}`, { cause }) : cause;
    }
  }

  async watch(onChanged: () => void, signal: AbortSignal): Promise<void> {
    const update = async (): Promise<Entries | string> => {
      this.#failure = undefined;
      return this.#update().catch((thrown: unknown) => {
        this.#failure = thrown instanceof Error ? thrown : new Error(messageOf(thrown));
        return this.#failure.message;
      });
    };
    // A result is the confirmed services or an error message. Both stay identical for as long as nothing changes.
    for (let previousResult: unknown; !signal.aborted;) {
      const result = await this.#inTurn(update);
      if (result !== previousResult) onChanged();
      previousResult = result;
      const pauseMs = this.#isSettled || this.#failure !== undefined ? POLL_EVERY_MS : CONFIRM_AFTER_MS;
      await delay(pauseMs, 0, { signal }).catch(() => undefined); // An abort ends the pause.
    }
  }

  /** Runs one update at a time, so that an older result never overwrites a newer one. */
  async #inTurn<T>(update: () => Promise<T>): Promise<T> {
    const result = this.#lastUpdate.then(update);
    this.#lastUpdate = result.catch(() => undefined); // Its caller gets the error.
    return result;
  }

  /**
   * Polls until the service of each row is either known or confirmed as gone. After the first listing, `watch` has
   * usually done that already.
   */
  async #accountFor(rows: Names): Promise<void> {
    this.#rows = rows;
    this.#absentIds = new Set([...this.#absentIds].filter((id) => rows.has(id)));
    for (let polls = 0; ; polls++) {
      // Services that are not mirrored, such as proxies, will never be confirmed, so do not wait for them.
      const leftOut = new Set(this.#view.snapshot().services.flatMap((it) => (isPlain(it) ? [] : it.ID)));
      const unresolved = [...rows.keys()].filter(
        (id) => !this.#confirmedEntries.has(id) && !this.#absentIds.has(id) && !leftOut.has(id),
      );
      // Even if no row is unresolved, Consul must have been polled at least once.
      if (unresolved.length === 0 && this.#polledEntries !== undefined) return;
      if (polls === POLLS_MAX) throw new Error(`Consul's service ${unresolved[0]} keeps changing`);
      for (const id of unresolved) this.#view.expect(id);
      await delay(CONFIRM_AFTER_MS);
      await this.#update();
    }
  }

  /**
   * Polls Consul once, and returns the confirmed services. The result is the same object for as long as nothing
   * changes.
   */
  async #update(): Promise<Entries> {
    const snapshot = await this.#poll();
    for (const { ID } of snapshot.services) this.#unlistedCounts.delete(ID);
    this.#view.observe(snapshot);
    const gone: string[] = [];
    // `lost` has the missing services that no reload can explain.
    for (const id of this.#view.lost) {
      if (await this.#isGone(id)) gone.push(id);
      else this.#view.keep(id);
    }
    this.#view.forget(gone);
    const { services, checks } = this.#view.snapshot();
    const polledEntries = entriesOf(services, checks);
    const entries = agreed(this.#confirmedEntries, this.#polledEntries ?? new Map(), polledEntries);
    if (!areAlike(entries, this.#confirmedEntries)) this.#confirmedEntries = entries;
    this.#polledEntries = polledEntries;
    this.#isSettled = !this.#view.hasPendingChanges && areAlike(entries, polledEntries);
    return this.#confirmedEntries;
  }

  /** Whether a missing service is really gone. Consul is asked to confirm that only if the service has a row. */
  async #isGone(id: string): Promise<boolean> {
    const name = this.#confirmedEntries.get(id)?.service?.app ?? this.#rows.get(id);
    if (name === undefined || (await this.#isAbsent(id, name))) {
      this.#unlistedCounts.delete(id);
      if (name !== undefined) this.#absentIds.add(id);
      return true;
    }
    const times = (this.#unlistedCounts.get(id) ?? 0) + 1;
    this.#unlistedCounts.set(id, times);
    if (times >= UNLISTED_TIMES_MAX) throw new Error(`Consul has the service ${id}, but has not listed it`);
    return false;
  }

  async #poll(): Promise<ConsulSnapshot> {
    const api = this.#api;
    const listed = await api.ask("/v1/agent/services");
    const services = new Map(Object.entries(api.documentIn(listed, servicesShape)));
    const checks = Object.values(await api.read("/v1/agent/checks", checksShape));
    // If the token may not read the node, that list silently omits the node's checks and maintenance mode. The health
    // of any one service includes them, so fetch them from there.
    for (const id of services.keys()) {
      if (!fitsPath(id)) continue;
      const reply = await api.ask(`/v1/agent/health/service/id/${encodeURIComponent(id)}`);
      if (reply.status === 404) continue; // The service has just been deregistered.
      const healthChecks = api.documentIn(reply, healthShape, HEALTH_STATUSES).Checks ?? [];
      checks.push(
        ...healthChecks.filter((it) => it.ServiceID === "" && !checks.some(({ CheckID }) => CheckID === it.CheckID)),
      );
      break;
    }
    this.#access = {
      isFiltered: listed.isFiltered,
      remoteIp: listed.remoteIp,
      node: checks[0]?.Node ?? this.#access.node,
    };
    return { services: [...services.values()], checks };
  }

  /**
   * Asks Consul about one service. Only such a request tells "absent" from "forbidden", because lists simply omit what
   * the token may not read.
   */
  async #isAbsent(id: string, name: string): Promise<boolean> {
    // Some ids cannot be written in a request path. In that case, ask for all instances of the service's name.
    const isById = fitsPath(id);
    if (!isById && !fitsPath(name))
      throw new Error(
        `Consul cannot confirm that the service ${id} is gone: delete its row, and restart the registrar`,
      );
    const reply = await this.#api.ask(isById ? `/v1/agent/service/${encodeURIComponent(id)}` : healthOfName(name));
    if (reply.status === 403)
      throw new AppError("consul-refused", `Consul's token may not read the service ${id}`, { hint: TOKEN_HINT });
    // A 404 proves the absence only if it has Consul's wording, because an unknown route returns that status too.
    if (reply.status === 404 && (isById ? /unknown .*service/i : /^\[\]|not found/i).test(reply.body)) return true;
    if (!isById)
      return this.#api.documentIn(reply, instancesShape, HEALTH_STATUSES).every((it) => it.Service.ID !== id);
    this.#api.documentIn(reply, listedService); // This throws unless the response describes a service.
    return false;
  }
}

function areAlike(a: Entries, b: Entries): boolean {
  return a.size === b.size && [...a].every(([id, entry]) => isAlike(entry, b.get(id)));
}
