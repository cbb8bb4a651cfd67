/** Sends a request to some agent of a region: first to the agent that answered last. */
import { PatinaClient } from "@patina/api";
import { AppError } from "@patina/base";
import type { RegionRequests } from "@patina/features";
import type { RegionState } from "@patina/router";

const TRIES_MAX = 3;
const TIMEOUT_MS = 2000;

export class RegionAgents implements RegionRequests {
  readonly #regions: ReadonlyMap<string, RegionState>;
  readonly #answered = new Map<string, string>();

  constructor(regions: ReadonlyMap<string, RegionState>) {
    this.#regions = regions;
  }

  async ask<T>(
    region: string,
    request: (client: PatinaClient) => Promise<T>,
    isWhole: (answer: T) => boolean = () => true,
  ): Promise<T> {
    const last = this.#answered.get(region);
    const apis = (this.#regions.get(region)?.apis ?? []).toSorted((a, b) => Number(b === last) - Number(a === last));
    let failure: unknown = new AppError("region-unreachable", `no agent address is known for region ${region}`);
    let partial: T | undefined;
    for (const api of apis.slice(0, TRIES_MAX)) {
      try {
        const answer = await request(new PatinaClient(api, { timeoutMs: TIMEOUT_MS }));
        if (partial === undefined) this.#answered.set(region, api);
        if (isWhole(answer)) return answer;
        partial ??= answer;
      } catch (thrown) {
        failure = thrown;
      }
    }
    if (partial === undefined) throw failure;
    return partial;
  }
}
