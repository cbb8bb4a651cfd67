/** Follows the services of this host's real Consul agent, which keeps running their checks. */
import { setTimeout as delay } from "node:timers/promises";
import { AppError, messageOf } from "@patina/base";
import { z } from "zod";
import type { Listing, Source } from "../listing.js";
import { agreed, type Entries, entriesOf, isAlike, listedCheck, listedService, listingOf } from "./agent-state.js";
import { type ConsulApi, TOKEN_HINT } from "./consul-api.js";

/** The agent's lists have no blocking queries. */
const LOOK_EVERY_MS = 500;
const SECOND_LOOK_AFTER_MS = 150;
/** On a busy host, the first listing waits for so many pairs of looks until each earlier row is accounted for. */
const FIRST_TRIES_MAX = 10;
/** Consul gives a service's health with these: passing, warning and critical. */
const HEALTH_STATUSES = [200, 429, 503];

const servicesShape = z.record(z.string(), listedService);
const checksShape = z.record(z.string(), listedCheck);
const healthShape = z.object({ Checks: z.array(listedCheck).nullish() });

export class FollowedConsul implements Source {
  readonly #api: ConsulApi;
  readonly #storedIds: () => Promise<Iterable<string>>;
  #known: Entries | undefined;
  #last: Promise<unknown> = Promise.resolve();

  /** `storedIds` gives the services that have a row. */
  constructor(api: ConsulApi, storedIds: () => Promise<Iterable<string>>) {
    this.#api = api;
    this.#storedIds = storedIds;
  }

  /** Throws unless Consul has confirmed the absence of each row that the listing lacks. */
  async list(): Promise<Listing> {
    const stored = [...(await this.#storedIds())];
    try {
      return listingOf(await this.#inTurn(stored));
    } catch (cause) {
      throw cause instanceof AppError ? new Error(`${cause.message}. ${cause.hint}`, { cause }) : cause;
    }
  }

  async watch(onChanged: () => void, signal: AbortSignal): Promise<void> {
    for (let before: unknown; !signal.aborted; await delay(LOOK_EVERY_MS, 0, { signal }).catch(() => undefined)) {
      const now = await this.#inTurn([]).catch(messageOf);
      if (now !== before) onChanged();
      before = now;
    }
  }

  /** One update at a time, so that an older one never overwrites a newer. */
  async #inTurn(stored: readonly string[]): Promise<Entries> {
    const entries = this.#last.then(async () => this.#update(stored));
    this.#last = entries.catch(() => undefined); // Its caller gets the error.
    return entries;
  }

  /** Returns the same object while nothing changes. */
  async #update(stored: readonly string[], triesLeft = FIRST_TRIES_MAX): Promise<Entries> {
    const known = this.#known ?? new Map<string, never>();
    const expected = new Set([...stored, ...known.keys()]);
    const first = await this.#look(expected);
    if ([...expected, ...first.keys()].every((id) => known.has(id) && isAlike(known.get(id), first.get(id))))
      return (this.#known = known);
    await delay(SECOND_LOOK_AFTER_MS);
    const second = await this.#look(expected);
    const entries = (this.#known = agreed(known, first, second));
    // A row whose service has changed between the very first looks has no earlier state to keep.
    const open = stored.find((id) => !entries.has(id) && (first.has(id) || second.has(id)));
    if (open === undefined) return entries;
    if (triesLeft > 1) return this.#update(stored, triesLeft - 1);
    throw new Error(`Consul's service ${open} keeps changing`);
  }

  async #look(expected: ReadonlySet<string>): Promise<Entries> {
    const api = this.#api;
    const services = new Map(Object.entries(await api.read("/v1/agent/services", servicesShape)));
    const checks = Object.values(await api.read("/v1/agent/checks", checksShape));
    // Without a right to the node, that list silently lacks the node's checks and maintenance. The health of any service has them.
    for (const id of services.keys()) {
      const reply = await api.ask(`/v1/agent/health/service/id/${encodeURIComponent(id)}`);
      if (reply.status === 404 || reply.status === 301) continue; // It has just gone, or no path can name its id.
      const all = api.documentIn(reply, healthShape, HEALTH_STATUSES).Checks ?? [];
      checks.push(...all.filter((it) => it.ServiceID === "" && !checks.some(({ CheckID }) => CheckID === it.CheckID)));
      break;
    }
    for (const id of expected) if (!services.has(id)) await this.#confirmAbsent(id);
    return entriesOf([...services.values()], checks);
  }

  /** A token without rights gets status 200 and a shorter list. Only for a single id does Consul tell "absent" from "forbidden". */
  async #confirmAbsent(id: string): Promise<void> {
    const reply = await this.#api.ask(`/v1/agent/service/${encodeURIComponent(id)}`);
    if (reply.status === 404 && /unknown .*service/i.test(reply.body)) return;
    if (reply.status === 403)
      throw new AppError("consul-refused", `Consul's token may not read the service ${id}`, { hint: TOKEN_HINT });
    this.#api.documentIn(reply, listedService);
    throw new Error(`Consul has the service ${id}, but has not listed it`);
  }
}
