/**
 * Asks a Consul agent whether a service that is missing from its list is really gone, before the registrar deletes the
 * service's row. The list alone proves nothing, because it silently omits what the token may not read.
 */
import { AppError } from "@patina/base";
import { z } from "zod";
import { listedService } from "./agent-state.js";
import { type ConsulApi, fitsPath, HEALTH_STATUSES, healthOfName, TOKEN_HINT } from "./consul-api.js";

/**
 * How often a service may turn out to exist although the list lacks it. A crash loop can cause that by chance, but
 * hardly this often in a row.
 */
const UNLISTED_TIMES_MAX = 5;

const instancesShape = z.array(z.object({ Service: z.object({ ID: z.string() }) }));

export class AbsenceChecks {
  readonly #api: ConsulApi;
  /** The services whose absence Consul has confirmed, for as long as they have a row. */
  #absentIds = new Set<string>();
  /** For each service id, how often Consul has said that the service exists since it was last listed. */
  readonly #unlistedCounts = new Map<string, number>();

  constructor(api: ConsulApi) {
    this.#api = api;
  }

  /**
   * Whether a missing service is really gone. `name` is undefined if the service has no row to protect, in which case
   * Consul is not asked. Throws if Consul cannot tell, or keeps contradicting its own list.
   */
  async isGone(id: string, name: string | undefined): Promise<boolean> {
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

  wasConfirmedGone(id: string): boolean {
    return this.#absentIds.has(id);
  }

  markListed(id: string): void {
    this.#unlistedCounts.delete(id);
  }

  forgetDeletedRows(currentRows: ReadonlyMap<string, unknown>): void {
    this.#absentIds = new Set([...this.#absentIds].filter((id) => currentRows.has(id)));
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
    const absenceWording = isById ? /unknown .*service/i : /^\[\]|not found/i;
    if (reply.status === 404 && absenceWording.test(reply.body)) return true;
    if (!isById) {
      const instancesOfName = this.#api.documentIn(reply, instancesShape, HEALTH_STATUSES);
      return instancesOfName.every((it) => it.Service.ID !== id);
    }
    this.#api.documentIn(reply, listedService); // This throws unless the response describes a service.
    return false;
  }
}
