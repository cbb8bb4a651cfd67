/** The agent that is asked in each region while many moves are settled. After a failure it is another one. */
import { AppError } from "@patina/base";
import type { Fleet } from "./fleet-file.js";
import { isRefusal, openRegion, type Region } from "./move-regions.js";

const ATTEMPTS_MAX = 4;
/** Before an agent is asked that has failed already. */
const PAUSE_MS = 1000;

export class Reach {
  /** The URLs of agents that have failed. */
  readonly failed = new Set<string>();
  readonly #fleet: Fleet;
  readonly #regions = new Map<string, Region>();

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  /** Runs `work` again after a failure of an agent, so it must begin by reading. Throws the last error. */
  async inRegions<T>(names: readonly string[], work: (regions: readonly Region[]) => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        const regions = await Promise.all(names.map(async (name) => this.#open(name)));
        const isRepeated = attempt > 1 && regions.some(({ client }) => this.failed.has(client.url));
        if (isRepeated) await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
        return await work(regions);
      } catch (thrown) {
        if (!(thrown instanceof AppError) || isRefusal(thrown) || attempt === ATTEMPTS_MAX) throw thrown;
        const { asked_region: name, asked_agent: url } = thrown.details;
        if (typeof name !== "string" || typeof url !== "string") throw thrown;
        this.failed.add(url);
        if (this.#regions.get(name)?.client.url === url) this.#regions.delete(name);
      }
    }
  }

  async #open(name: string): Promise<Region> {
    try {
      const region = this.#regions.get(name) ?? (await openRegion(this.#fleet, name, this.failed));
      this.#regions.set(name, region);
      return region;
    } catch (cause) {
      if (!(cause instanceof AppError) || cause.code !== "region-unreachable") throw cause;
      const { code, message, hint } = cause;
      throw new AppError(code, message, { details: { asked_region: name }, ...(hint && { hint }) });
    }
  }
}
