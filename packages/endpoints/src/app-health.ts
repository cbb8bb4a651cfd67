/** Counts an app's machines by their health, for metrics and warnings. */
import type { ListedMachine } from "./judge.js";
import { type Cause, isFailing, isLastResort } from "./out.js";

export const HEALTHS = ["passing", "failing", "silent"] as const;
/** Stopped and drained machines, and those in maintenance, are in no count. */
export type AppHealth = Readonly<Record<(typeof HEALTHS)[number], number>>;
export const NO_MACHINES: AppHealth = { passing: 0, failing: 0, silent: 0 };

/** Adds the machines to `before`. A failing machine of a silent worker or registrar is silent, since its check may pass by now. */
export function healthOf(machines: readonly ListedMachine[], before = NO_MACHINES): AppHealth {
  const health = { ...before };
  for (const { isStarted, check, reason } of machines) {
    if (!isStarted && !isFailing(check)) continue;
    if (reason === undefined) health[isStarted ? "passing" : "failing"]++;
    else if (isLastResort(reason) || reason === "unconfirmed") health.silent++;
  }
  return health;
}

/** Checks have emptied the app, unlike a scale-down to zero. */
export function isAllFailing({ passing, failing }: AppHealth): boolean {
  return passing === 0 && failing > 0;
}

/** As causes of an app's trouble in one region. */
export const CAUSE_TEXTS: Readonly<Record<Cause, string>> = {
  "region-drained": "the region is drained",
  "region-lost": "the routers cannot reach the region",
  removed: "the worker was removed",
  drained: "the worker is drained",
  "shut-down": "the worker has shut down",
  evicted: "the worker was evicted",
  left: "the worker's agent is stopped",
  renamed: "the worker has another name now",
  "former-host": "the machines came from a former host",
  "worker-down": "the worker is unreachable",
  "registrar-down": "the lease of a registrar or scheduler has expired",
  unconfirmed: "the worker's changes cannot be confirmed",
  "failed-check": "health checks are failing",
  "invalid-address": "the address is invalid",
};
