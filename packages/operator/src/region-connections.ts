/**
 * Keeps one connection per region while a command repairs interrupted moves of machines between regions.
 * Each step of a repair is a compare-and-set, which must read and write at the same agent, so a single request cannot
 * simply fail over. If an agent fails, this class switches to another agent of its region, and reruns the whole work.
 */
import { AppError } from "@patina/base";
import type { Fleet } from "./fleet-file.ts";
import { isDefiniteRejection, openRegion, type RegionConnection } from "./move-regions.ts";

const ATTEMPTS_MAX = 4;
/** The pause before retrying at an agent that has already failed. */
const PAUSE_MS = 1000;

export class RegionConnections {
  /** The URLs of agents that have failed. */
  readonly failed = new Set<string>();
  readonly #fleet: Fleet;
  readonly #regions = new Map<string, RegionConnection>();

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  /**
   * Runs `work` with a connection to each named region. It is rerun if an agent fails, so it must begin by reading the
   * current state. Any other error, such as a rejected step, is thrown at once. So is the last attempt's error.
   */
  async runWithFailover<T>(
    names: readonly string[],
    work: (regions: readonly RegionConnection[]) => Promise<T>,
  ): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        const regions = await Promise.all(names.map(async (name) => this.#open(name)));
        const reusesFailedAgent = attempt > 1 && regions.some(({ client }) => this.failed.has(client.url));
        if (reusesFailedAgent) await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
        return await work(regions);
      } catch (thrown) {
        if (!(thrown instanceof AppError) || isDefiniteRejection(thrown) || attempt === ATTEMPTS_MAX) throw thrown;
        // The error of a failed request names its region and its agent. With any other error, no agent is to blame.
        const { asked_region: name, asked_agent: url } = thrown.details;
        if (typeof name !== "string" || typeof url !== "string") throw thrown;
        this.failed.add(url);
        // Concurrent work may already have switched this region to another agent.
        if (this.#regions.get(name)?.client.url === url) this.#regions.delete(name);
      }
    }
  }

  async #open(name: string): Promise<RegionConnection> {
    try {
      const region = this.#regions.get(name) ?? (await openRegion(this.#fleet, name, this.failed));
      this.#regions.set(name, region);
      return region;
    } catch (cause) {
      if (!(cause instanceof AppError) || cause.code !== "region-unreachable") throw cause;
      // Name the region in the error's details, so that the caller can record it as unread.
      const { code, message, hint } = cause;
      throw new AppError(code, message, { details: { asked_region: name }, ...(hint && { hint }) });
    }
  }
}
