/**
 * Summarises an app's health for metrics and findings: it counts the machines, and finds why the app is unhealthy. A
 * machine is `passing` if it is healthy, and `failing` if it fails a health check. It is `silent` if its state cannot
 * be confirmed, for example because its worker is unreachable.
 */
import { type EndpointRules, hasAddressValue } from "./endpoint-rules.ts";
import type { ListedMachine } from "./judge.ts";
import { containerOf, shortened, statusOf, writtenStatusOf } from "./machine-status.ts";
import { canFailOpen, type Cause, isFailing } from "./out.ts";
import type { RegionMachines } from "./region-machines.ts";
import { healthOfRow } from "./row-health.ts";

export const HEALTHS = ["passing", "failing", "silent"] as const;
/** Machines that are stopped, drained or in maintenance are not counted. */
export type AppHealth = Readonly<Record<(typeof HEALTHS)[number], number>>;
export const NO_MACHINES: AppHealth = { passing: 0, failing: 0, silent: 0 };

/**
 * Adds the machines to the counts in `before`. A failing machine whose worker or registrar is unreachable counts as
 * `silent`, because its check may be succeeding by now.
 */
export function countByHealth(machines: readonly ListedMachine[], before = NO_MACHINES): AppHealth {
  const health = { ...before };
  for (const machine of machines) {
    const category = categoryOf(machine);
    if (category !== undefined) health[category]++;
  }
  return health;
}

/** The worker of each machine that counts as failing. */
export function failingWorkersOf(machines: readonly ListedMachine[]): string[] {
  return machines.filter((it) => categoryOf(it) === "failing").flatMap(({ worker }) => worker ?? []);
}

/** One of an app's machines that count as failing, which messages name in place of them all. */
export interface ExampleMachine {
  /** The name of its container, or else its id. */
  readonly name: string;
  readonly worker?: string;
  /** `starting` only if all those machines are starting, and otherwise `failing`. */
  readonly status: string;
  readonly cause?: string;
}

/** `before` is the example among the machines of earlier pages. */
export function exampleAmong(machines: readonly ListedMachine[], before?: ExampleMachine): ExampleMachine | undefined {
  let example = before;
  for (const machine of machines) {
    if (example?.status === "failing") break;
    if (categoryOf(machine) !== "failing") continue;
    const { id, worker, row } = machine;
    const { status, cause } = writtenStatusOf(row) ?? statusOf(machine);
    if (status === "stopped" || status === example?.status) continue;
    const name = containerOf(row)?.name ?? shortened(id);
    example = { name, ...(worker && { worker }), status, ...(cause && { cause: shortened(cause) }) };
  }
  return example;
}

/** Whether all the machines that count as failing are merely starting. */
export function isOnlyStarting({ example }: { readonly example?: ExampleMachine | undefined }): boolean {
  return example?.status === "starting";
}

/** Returns undefined for a machine that is not counted. */
function categoryOf({ isStarted, check, reason, isSuspected }: ListedMachine): keyof AppHealth | undefined {
  // A failed check also clears `isStarted`, so only the check tells a failing machine from a stopped one.
  const isStopped = !isStarted && !isFailing(check);
  if (isStopped) return undefined;

  if (reason === undefined || isSuspected === true) return isStarted ? "passing" : "failing";
  const isWorkerOrRegistrarUnreachable = canFailOpen(reason);
  if (isWorkerOrRegistrarUnreachable || reason === "unconfirmed") return "silent";
  return undefined; // For example, the worker is drained.
}

/** Whether failed checks have left the app without a healthy machine. False for an app that was scaled down to zero. */
export function isAllFailing({ passing, failing }: AppHealth): boolean {
  return passing === 0 && failing > 0;
}

/** The texts that explain why an app is unhealthy in one region. */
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
  "address-reused": "the worker is unreachable, and another worker has its address",
  "worker-down": "the worker is unreachable",
  "registrar-down": "the lease of a registrar or scheduler has expired",
  unconfirmed: "the worker is not responding, or its changes cannot be confirmed",
  "failed-check": "machines are failing",
  "invalid-address": "the address is invalid",
};

/** The health of a group of rows. It is undefined until the group has a row that is meant to serve. */
type GroupHealth = Cause | "passing" | undefined;

/**
 * Determines whether an app is unhealthy in one region, and why. The caller adds the app's rows a page at a time, and
 * then reads `cause`.
 *
 * Machines that were stopped on purpose never count, and neither do those that are still starting. Machines without an
 * address are not endpoints, so they count only if no machine with an address does. Among the machines that count, one
 * healthy machine makes the app healthy. Otherwise, the last unhealthy machine gives the cause, such as `worker-down`.
 */
export class AppTrouble {
  #withAddress: GroupHealth;
  #withoutAddress: GroupHealth;

  add(region: RegionMachines, rules: EndpointRules): void {
    for (const row of region.instances) {
      if (this.#withAddress === "passing") return;
      const health = healthOfRow(region, row, rules);
      if (health === "failed-check" && writtenStatusOf(row)?.status === "starting") continue;
      if (hasAddressValue(row, rules)) this.#withAddress = health ?? this.#withAddress;
      else if (this.#withoutAddress !== "passing") this.#withoutAddress = health ?? this.#withoutAddress;
    }
  }

  /** Undefined unless the app is unhealthy. */
  get cause(): Cause | undefined {
    const health = this.#withAddress ?? this.#withoutAddress;
    return health === "passing" ? undefined : health;
  }
}
