/**
 * Names the running routers to regions whose heartbeats are overdue. A region that was down while its routers were replaced, or that has lost
 * their addresses with its disks, has no other way to find them.
 */
import { PatinaClient } from "@patina/api";
import { messageOf, Rng } from "@patina/base";
import { API } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { defaultRouterConfig, gradeOf, type RegionState } from "@patina/placement";
import { newSeed, systemNow } from "@patina/system";

const EVERY_MS = 5000;
const TIMEOUT_MS = 2000;

/**
 * Runs until the agent stops. Each round tells one agent of each silent region; its peers learn from that agent.
 * The timer waits for the first heartbeat to become overdue, so it never ends in a healthy fleet. Call the result when `regions` have changed.
 */
export function introduceRouters(daemon: Daemon, regions: () => Iterable<RegionState>): () => void {
  const rng = new Rng(newSeed());
  let timer: NodeJS.Timeout | undefined;
  let notBeforeMs = systemNow().monotonicMs + EVERY_MS;
  const plan = (): void => {
    clearTimeout(timer);
    const now = systemNow();
    const { freshMs } = defaultRouterConfig;
    const leftMs = Math.min(...[...regions()].map((state) => freshMs - gradeOf(state, now, defaultRouterConfig).ageMs));
    const afterMs = Math.max(leftMs, notBeforeMs - now.monotonicMs);
    if (afterMs < Infinity) timer = setTimeout(round, afterMs + 1);
  };
  const round = (): void => {
    const running = daemon.members().filter(({ state }) => state === "alive");
    const body = { global: [daemon.apiUrl, ...running.map(({ meta }) => meta.api)] };
    for (const state of regions()) {
      const api = gradeOf(state, systemNow(), defaultRouterConfig).grade === "fresh" ? undefined : rng.pick(state.apis);
      if (api === undefined) continue;
      new PatinaClient(api, { timeoutMs: TIMEOUT_MS })
        .call(API.introduceRouters, { body })
        .catch((thrown: unknown) => daemon.log.debug({ api, reason: messageOf(thrown) }, "cannot name the routers"));
    }
    notBeforeMs = systemNow().monotonicMs + EVERY_MS;
    plan();
  };
  daemon.onStop(() => {
    notBeforeMs = Infinity;
    plan();
  });
  return plan;
}
