/** Follows the services of this host's real Consul agent, which keeps running their checks. */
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
import { blindSpotsOf, type FollowingWorker, type Sight } from "./blind-spots.js";
import { ANY_NAME, type ConsulApi, fitsPath, HEALTH_STATUSES, healthOfName, TOKEN_HINT } from "./consul-api.js";
import { type Look, SteadyView } from "./reloading.js";

/** The agent's lists have no blocking queries. */
const LOOK_EVERY_MS = 500;
/** While a change waits for further looks. */
const NEXT_LOOK_AFTER_MS = 150;
/** A listing fails if an earlier row is not accounted for after so many looks. */
const LOOKS_MAX = 200;
/** A service in a crash loop may be back just when its absence is to be confirmed, but hardly so often without being listed. */
const UNLISTED_TIMES_MAX = 5;

const servicesShape = z.record(z.string(), listedService);
const checksShape = z.record(z.string(), listedCheck);
const healthShape = z.object({ Checks: z.array(listedCheck).nullish() });
const instancesShape = z.array(z.object({ Service: z.object({ ID: z.string() }) }));

/** By id, the names of services that have a row. */
export type Names = ReadonlyMap<string, string>;

export class FollowedConsul implements Source {
  readonly #api: ConsulApi;
  readonly #stored: () => Promise<Names>;
  readonly #worker: FollowingWorker;
  readonly #view = new SteadyView();
  #sight: Sight = { isFiltered: false, remoteIp: undefined, node: undefined };
  #known: Entries = new Map();
  /** Of the last look. They become known if the next look agrees. */
  #seen: Entries | undefined;
  #isSettled = false;
  /** The rows at the last listing. */
  #rows: Names = new Map();
  /** The services whose absence Consul has confirmed, for as long as they have a row. */
  #absent = new Set<string>();
  /** By id, how often Consul has had a service that its list has lacked since. */
  readonly #unlisted = new Map<string, number>();
  /** Of the watch's last update. */
  #failure: Error | undefined;
  #last: Promise<unknown> = Promise.resolve();

  constructor(api: ConsulApi, stored: () => Promise<Names>, worker: FollowingWorker) {
    this.#api = api;
    this.#stored = stored;
    this.#worker = worker;
  }

  /** Throws unless Consul has confirmed the absence of each row that the listing lacks. */
  async list(): Promise<Listing> {
    const stored = await this.#stored();
    try {
      const entries = await this.#inTurn(async () => {
        if (this.#failure !== undefined) throw this.#failure; // A second wait for a Consul that hangs would prolong the vouching.
        await this.#accountFor(stored);
        return this.#known;
      });
      const isFiltered = this.#sight.isFiltered || !(await this.#api.mayRead(ANY_NAME));
      const { problems, ...listing } = listingOf(entries);
      return { ...listing, problems: [...blindSpotsOf({ ...this.#sight, isFiltered }, this.#worker), ...problems] };
    } catch (cause) {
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
    for (let before: unknown; !signal.aborted;) {
      const now = await this.#inTurn(update);
      if (now !== before) onChanged();
      before = now;
      const pauseMs = this.#isSettled || this.#failure !== undefined ? LOOK_EVERY_MS : NEXT_LOOK_AFTER_MS;
      await delay(pauseMs, 0, { signal }).catch(() => undefined); // It has been stopped.
    }
  }

  /** One update at a time, so that an older one never overwrites a newer. */
  async #inTurn<T>(update: () => Promise<T>): Promise<T> {
    const result = this.#last.then(update);
    this.#last = result.catch(() => undefined); // Its caller gets the error.
    return result;
  }

  /** Looks until the service of each row is known or gone. After the first listing, the watch has usually seen to that. */
  async #accountFor(rows: Names): Promise<void> {
    this.#rows = rows;
    this.#absent = new Set([...this.#absent].filter((id) => rows.has(id)));
    for (let looks = 0; ; looks++) {
      const leftOut = new Set(this.#view.look().services.flatMap((it) => (isPlain(it) ? [] : it.ID)));
      const open = [...rows.keys()].filter((id) => !this.#known.has(id) && !this.#absent.has(id) && !leftOut.has(id));
      if (open.length === 0 && this.#seen !== undefined) return;
      if (looks === LOOKS_MAX) throw new Error(`Consul's service ${open[0]} keeps changing`);
      for (const id of open) this.#view.expect(id);
      await delay(NEXT_LOOK_AFTER_MS);
      await this.#update();
    }
  }

  /** Takes one look. Returns the same object while nothing changes. */
  async #update(): Promise<Entries> {
    const look = await this.#look();
    for (const { ID } of look.services) this.#unlisted.delete(ID);
    this.#view.take(look);
    const gone: string[] = [];
    for (const id of this.#view.lost) {
      if (await this.#isGone(id)) gone.push(id);
      else this.#view.keep(id);
    }
    this.#view.forget(gone);
    const { services, checks } = this.#view.look();
    const seen = entriesOf(services, checks);
    const entries = agreed(this.#known, this.#seen ?? new Map(), seen);
    if (!areAlike(entries, this.#known)) this.#known = entries;
    this.#seen = seen;
    this.#isSettled = !this.#view.isInDoubt && areAlike(entries, seen);
    return this.#known;
  }

  /** Only a service with a row needs Consul's confirmation. */
  async #isGone(id: string): Promise<boolean> {
    const name = this.#known.get(id)?.service?.app ?? this.#rows.get(id);
    if (name === undefined || (await this.#isAbsent(id, name))) {
      this.#unlisted.delete(id);
      if (name !== undefined) this.#absent.add(id);
      return true;
    }
    const times = (this.#unlisted.get(id) ?? 0) + 1;
    this.#unlisted.set(id, times);
    if (times >= UNLISTED_TIMES_MAX) throw new Error(`Consul has the service ${id}, but has not listed it`);
    return false;
  }

  async #look(): Promise<Look> {
    const api = this.#api;
    const listed = await api.ask("/v1/agent/services");
    const services = new Map(Object.entries(api.documentIn(listed, servicesShape)));
    const checks = Object.values(await api.read("/v1/agent/checks", checksShape));
    // Without a right to the node, that list silently lacks the node's checks and maintenance. The health of any service has them.
    for (const id of services.keys()) {
      if (!fitsPath(id)) continue;
      const reply = await api.ask(`/v1/agent/health/service/id/${encodeURIComponent(id)}`);
      if (reply.status === 404) continue; // It has just gone.
      const all = api.documentIn(reply, healthShape, HEALTH_STATUSES).Checks ?? [];
      checks.push(...all.filter((it) => it.ServiceID === "" && !checks.some(({ CheckID }) => CheckID === it.CheckID)));
      break;
    }
    this.#sight = {
      isFiltered: listed.isFiltered,
      remoteIp: listed.remoteIp,
      node: checks[0]?.Node ?? this.#sight.node,
    };
    return { services: [...services.values()], checks };
  }

  /** A token without rights gets status 200 and a shorter list. Only for a single id or name does Consul tell "absent" from "forbidden". */
  async #isAbsent(id: string, name: string): Promise<boolean> {
    const isById = fitsPath(id);
    if (!isById && !fitsPath(name))
      throw new Error(
        `Consul cannot confirm that the service ${id} is gone: delete its row, and restart the registrar`,
      );
    const reply = await this.#api.ask(isById ? `/v1/agent/service/${encodeURIComponent(id)}` : healthOfName(name));
    if (reply.status === 403)
      throw new AppError("consul-refused", `Consul's token may not read the service ${id}`, { hint: TOKEN_HINT });
    if (reply.status === 404 && (isById ? /unknown .*service/i : /^\[\]|not found/i).test(reply.body)) return true;
    if (!isById)
      return this.#api.documentIn(reply, instancesShape, HEALTH_STATUSES).every((it) => it.Service.ID !== id);
    this.#api.documentIn(reply, listedService); // Throws for any other answer than the service.
    return false;
  }
}

function areAlike(a: Entries, b: Entries): boolean {
  return a.size === b.size && [...a].every(([id, entry]) => isAlike(entry, b.get(id)));
}
