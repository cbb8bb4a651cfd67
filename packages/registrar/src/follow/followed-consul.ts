/** Follows the services of this host's real Consul agent, which keeps running their checks. */
import { setTimeout as delay } from "node:timers/promises";
import { AppError, messageOf } from "@patina/base";
import { z } from "zod";
import type { Listing, Source } from "../listing.js";
import { agreed, type Entries, entriesOf, isAlike, listedCheck, listedService, listingOf } from "./agent-state.js";
import { type ConsulApi, fitsPath, HEALTH_STATUSES, healthOfName, TOKEN_HINT } from "./consul-api.js";
import { isSettled, lostOf, type Parts, partsOf } from "./reloading.js";

/** The agent's lists have no blocking queries. */
const LOOK_EVERY_MS = 500;
const NEXT_LOOK_AFTER_MS = 150;
/** A reload that outlasts these looks fails the listing. */
const LOOKS_MAX = 200;
/** On a busy host, the first listing waits for so many pairs of looks until each earlier row is accounted for. */
const FIRST_TRIES_MAX = 10;

const servicesShape = z.record(z.string(), listedService);
const checksShape = z.record(z.string(), listedCheck);
const healthShape = z.object({ Checks: z.array(listedCheck).nullish() });
const instancesShape = z.array(z.object({ Service: z.object({ ID: z.string() }) }));

/** By id, the names of services that have a row. */
export type Names = ReadonlyMap<string, string>;

interface Look {
  readonly entries: Entries;
  /** Also those of Connect. */
  readonly ids: ReadonlySet<string>;
  readonly parts: Parts;
}

export class FollowedConsul implements Source {
  readonly #api: ConsulApi;
  readonly #stored: () => Promise<Names>;
  #known: Entries | undefined;
  #parts: Parts = new Set();
  #hasListed = false;
  /** Of the watch's last update. */
  #failure: Error | undefined;
  #last: Promise<unknown> = Promise.resolve();

  constructor(api: ConsulApi, stored: () => Promise<Names>) {
    this.#api = api;
    this.#stored = stored;
  }

  /** Throws unless Consul has confirmed the absence of each row that the listing lacks. */
  async list(): Promise<Listing> {
    const stored = await this.#stored();
    try {
      const entries = await this.#inTurn(async () => {
        if (this.#failure !== undefined) throw this.#failure; // A second wait for a Consul that hangs would prolong the vouching.
        return this.#update(stored);
      });
      this.#hasListed = true;
      return listingOf(entries);
    } catch (cause) {
      throw cause instanceof AppError ? new Error(`${cause.message}. ${cause.hint}`, { cause }) : cause;
    }
  }

  async watch(onChanged: () => void, signal: AbortSignal): Promise<void> {
    const update = async (): Promise<Entries | string> => {
      this.#failure = undefined;
      return this.#update(new Map()).catch((thrown: unknown) => {
        this.#failure = thrown instanceof Error ? thrown : new Error(messageOf(thrown));
        return this.#failure.message;
      });
    };
    for (let before: unknown; !signal.aborted; await delay(LOOK_EVERY_MS, 0, { signal }).catch(() => undefined)) {
      const now = await this.#inTurn(update);
      if (now !== before) onChanged();
      before = now;
    }
  }

  /** One update at a time, so that an older one never overwrites a newer. */
  async #inTurn<T>(update: () => Promise<T>): Promise<T> {
    const result = this.#last.then(update);
    this.#last = result.catch(() => undefined); // Its caller gets the error.
    return result;
  }

  /** Returns the same object while nothing changes. */
  async #update(stored: Names, triesLeft = FIRST_TRIES_MAX): Promise<Entries> {
    const known = this.#known ?? new Map<string, never>();
    const look = await this.#look();
    const ids = [...stored.keys(), ...known.keys(), ...look.entries.keys()];
    if (ids.every((id) => known.has(id) && isAlike(known.get(id), look.entries.get(id)))) {
      this.#parts = look.parts;
      return (this.#known = known);
    }
    // Later, the watch has already waited for the loss of a row's service.
    const unseen = this.#hasListed ? [] : partsOf(stored.keys());
    const [first, second] = await this.#settledLooks(look, new Set([...this.#parts, ...unseen]));
    const withRow = [...known].flatMap(([id, { service }]) => (service ? [[id, service.app] as const] : []));
    for (const [id, name] of new Map([...stored, ...withRow]))
      if (!first.ids.has(id) && !second.ids.has(id)) await this.#confirmAbsent(id, name);
    this.#parts = second.parts;
    const entries = (this.#known = agreed(known, first.entries, second.entries));
    // A row whose service has changed between the very first looks has no earlier state to keep.
    const open = [...stored.keys()].find((id) => !entries.has(id) && (first.entries.has(id) || second.entries.has(id)));
    if (open === undefined) return entries;
    if (triesLeft > 1) return this.#update(stored, triesLeft - 1);
    throw new Error(`Consul's service ${open} keeps changing`);
  }

  /** Looks again until no reload seems to be under way, and returns the last two looks. */
  async #settledLooks(first: Look, known: Parts): Promise<[Look, Look]> {
    const losses = [lostOf(known, first.parts)];
    for (let before = first; losses.length < LOOKS_MAX;) {
      await delay(NEXT_LOOK_AFTER_MS);
      const now = await this.#look();
      losses.push(lostOf(known, now.parts));
      if (isSettled(losses)) return [before, now];
      before = now;
    }
    throw new Error("Consul's services keep going and coming back");
  }

  async #look(): Promise<Look> {
    const api = this.#api;
    const services = new Map(Object.entries(await api.read("/v1/agent/services", servicesShape)));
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
    const ids = new Set(services.keys());
    return { entries: entriesOf([...services.values()], checks), ids, parts: partsOf(ids, checks) };
  }

  /** A token without rights gets status 200 and a shorter list. Only for a single id or name does Consul tell "absent" from "forbidden". */
  async #confirmAbsent(id: string, name: string): Promise<void> {
    const isById = fitsPath(id);
    if (!isById && !fitsPath(name))
      throw new Error(
        `Consul cannot confirm that the service ${id} is gone: delete its row, and restart the registrar`,
      );
    const reply = await this.#api.ask(isById ? `/v1/agent/service/${encodeURIComponent(id)}` : healthOfName(name));
    if (reply.status === 403)
      throw new AppError("consul-refused", `Consul's token may not read the service ${id}`, { hint: TOKEN_HINT });
    if (reply.status === 404 && (isById ? /unknown .*service/i : /^\[\]|not found/i).test(reply.body)) return;
    if (isById) this.#api.documentIn(reply, listedService);
    else if (this.#api.documentIn(reply, instancesShape, HEALTH_STATUSES).every((it) => it.Service.ID !== id)) return;
    throw new Error(`Consul has the service ${id}, but has not listed it`);
  }
}
