/**
 * Asks a Consul agent whether a service that is missing from its list is really gone, before the registrar deletes the
 * service's row. The list alone proves nothing, because it silently omits what the token may not read.
 */
import { AppError } from "@patina/base";
import { z } from "zod";
import { listedService } from "./agent-state.ts";
import { type ConsulApi, isUsableInUrlPath, HEALTH_STATUSES, healthPathForName, TOKEN_HINT } from "./consul-api.ts";

/**
 * How often a service may turn out to exist although the list lacks it. A crash loop can cause that by chance, but
 * hardly this often in a row.
 */
const UNLISTED_TIMES_MAX = 5;

// A 404 proves an absence only if it has Consul's wording, because an unknown route returns that status too.
const UNKNOWN_ID_WORDING = /unknown .*service/i;
const UNKNOWN_NAME_WORDING = /^\[\]|not found/i;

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
   * Whether an unlisted service is really gone. `name` is undefined if the service has no row to protect. It then
   * counts as gone without asking Consul. Throws if Consul cannot tell, or keeps contradicting its own list.
   */
  async isGone(id: string, name: string | undefined): Promise<boolean> {
    if (name === undefined) {
      this.#unlistedCounts.delete(id);
      return true;
    }
    if (await this.#askIfGone(id, name)) {
      this.#unlistedCounts.delete(id);
      this.#absentIds.add(id);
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
   * Asks Consul about one service. Only such a request tells "gone" from "forbidden", because lists simply omit what
   * the token may not read.
   */
  #askIfGone(id: string, name: string): Promise<boolean> {
    // Some ids cannot be written in a request path. In that case, ask for all instances of the service's name.
    return isUsableInUrlPath(id) ? this.#askIfGoneById(id) : this.#askIfGoneByName(id, name);
  }

  async #askIfGoneById(id: string): Promise<boolean> {
    const reply = await this.#api.ask(`/v1/agent/service/${encodeURIComponent(id)}`);
    if (reply.status === 403) throw tokenRefused(id);
    if (reply.status === 404 && UNKNOWN_ID_WORDING.test(reply.body)) return true;
    this.#api.parseReplyOrThrow(reply, listedService); // This throws unless the response describes a service.
    return false;
  }

  async #askIfGoneByName(id: string, name: string): Promise<boolean> {
    if (!isUsableInUrlPath(name))
      throw new Error(
        `Consul cannot confirm that the service ${id} is gone: delete its row, and restart the registrar`,
      );
    const reply = await this.#api.ask(healthPathForName(name));
    if (reply.status === 403) throw tokenRefused(id);
    if (reply.status === 404 && UNKNOWN_NAME_WORDING.test(reply.body)) return true;
    const instancesOfName = this.#api.parseReplyOrThrow(reply, instancesShape, HEALTH_STATUSES);
    return instancesOfName.every((it) => it.Service.ID !== id);
  }
}

function tokenRefused(id: string): AppError {
  return new AppError("consul-refused", `Consul's token may not read the service ${id}`, { hint: TOKEN_HINT });
}
