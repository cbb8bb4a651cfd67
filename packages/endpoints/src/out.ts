/**
 * Defines the reasons why a machine is out of service although its row says that it is started, such as a drained
 * worker. Most reasons keep all traffic away. With some, the machine is still used if there is no better one.
 *
 * A region sends these facts with an app's rows, in the field `out`. It adds the failed health checks that registrars
 * have reported.
 */
import { hasFailingTag, type MachineRow } from "./labels.ts";

/** A reason that keeps all of a worker's machines out of endpoint lists, even if the app has no other machines. */
export type Exclusion = "removed" | "drained" | "shut-down" | "evicted" | "left" | "renamed";

/** Why an agent cannot be sure that a worker is running, or that it has the worker's current rows. */
export type Unconfirmed = "suspected" | "late" | "returning" | "flapping";

export const UNCONFIRMED_TEXTS: Readonly<Record<Unconfirmed, string>> = {
  suspected: "it has just stopped responding",
  late: "its changes are not arriving",
  returning: "it was declared dead, and its changes have not arrived since",
  flapping: "its connection keeps dropping",
};

/**
 * What a region reports about the machines in one response. Omitted if there is nothing to report.
 */
export interface OutOfService {
  /** The whole region is drained. */
  readonly drained?: true;
  readonly workers?: Readonly<Record<string, Exclusion>>;
  /**
   * Registrars whose leases have expired, given as the prefixes of their rows' ids: `WORKER/SOURCE/`, or
   * `k8s/CLUSTER/[NAMESPACE/]` for rows without a worker.
   */
  readonly registrars?: readonly string[];
  /** For each worker, the ids of machines that came from a former host with that name. They are never listed. */
  readonly former?: Readonly<Record<string, Readonly<Record<string, true>>>>;
  /**
   * For each dead worker, the ids of machines whose address belongs to a running worker now, each with that worker.
   * They are in `former` too, so that agents of 0.7.0 do not fail open to them either.
   */
  readonly reused?: Readonly<Record<string, Readonly<Record<string, string>>>>;
  /**
   * Workers that have been unreachable for over an hour. Their machines no longer count towards the region's capacity.
   */
  readonly departed?: readonly string[];
  /**
   * Running workers whose latest rows may be missing, each with its `Unconfirmed` cause. Endpoint lists prefer the
   * region's other machines that the caller accepts.
   */
  readonly unconfirmed?: Readonly<Record<string, string>>;
  /**
   * The workers that are unconfirmed with the cause `suspected`. They have their own field, because that is where
   * agents of 0.7.0 read them.
   */
  readonly suspected?: readonly string[];
  /**
   * Workers that are avoided only because the reporting agent, which lacks a majority, reaches them on no port. Their
   * traffic moves only within the region.
   */
  readonly unreached?: readonly string[];
  /** By id, the failed check for which a registrar has stopped a machine. Lookups never have the check's output. */
  readonly checks?: Readonly<Record<string, string>>;
}

export type Reason =
  | Exclusion
  | "former-host"
  | "address-reused"
  | "region-drained"
  | "region-lost"
  | "worker-down"
  | "registrar-down"
  | "unconfirmed";

/** Why a machine that is meant to serve is unhealthy. */
export type Cause = Reason | "failed-check" | "invalid-address";

export const REASON_TEXTS: Readonly<Record<Reason, string>> = {
  "region-drained": "its region is drained",
  "region-lost": "its region does not answer",
  removed: "its worker was removed",
  drained: "its worker is drained",
  "shut-down": "its worker has shut down",
  evicted: "its worker's agent was evicted",
  left: "its worker's agent has been stopped for over a minute",
  renamed: "its worker has another name now",
  "former-host": "it came from a former host with its worker's name",
  "address-reused": "its worker is unreachable, and its address belongs to another worker now",
  "worker-down": "its worker's agent does not answer",
  unconfirmed: "its worker cannot be confirmed, so other machines of its region are preferred",
  "registrar-down": "the lease of its registrar or scheduler has expired",
};

export interface MachineOnWorker {
  readonly id: string;
  readonly worker: string | undefined;
  readonly isWorkerDown: boolean;
}

/**
 * Returns the first reason that applies to the machine, if any. It does not check for `region-lost` or `unconfirmed`.
 */
export function outOfServiceReason(
  { id, worker, isWorkerDown }: MachineOnWorker,
  out: OutOfService | undefined,
): Reason | undefined {
  if (worker !== undefined && out?.workers !== undefined && Object.hasOwn(out.workers, worker))
    return out.workers[worker];
  if (out?.drained === true) return "region-drained";
  if (worker !== undefined && out?.former?.[worker]?.[id] === true)
    return newOwnerOf(id, worker, out) === undefined ? "former-host" : "address-reused";
  if (isWorkerDown) return "worker-down";
  const isLeaseExpired = out?.registrars?.some((prefix) => id.startsWith(prefix) && isLeaseOf(worker, prefix));
  return isLeaseExpired === true ? "registrar-down" : undefined;
}

/** The running worker that has taken over the address of a dead worker's machine. */
export function newOwnerOf(id: string, worker: string, out: OutOfService | undefined): string | undefined {
  const owner = out?.reused?.[worker]?.[id];
  return typeof owner === "string" ? owner : undefined;
}

/**
 * Whether `prefix` has the form `WORKER/SOURCE/` for this worker. A worker's name may contain a slash, but a source may
 * not, so `a/b/` is a lease of the worker `a`, and not of the worker `a/b`.
 */
function isLeaseOf(worker: string | undefined, prefix: string): boolean {
  if (worker === undefined) return prefix.startsWith("k8s/");
  if (!prefix.startsWith(`${worker}/`)) return false;
  const slashAfterSource = prefix.indexOf("/", worker.length + 1);
  return slashAfterSource === prefix.length - 1;
}

/**
 * Whether a machine with this reason may be used when the app has no healthy machine. A machine whose worker or
 * registrar is unreachable may still be running, so it is better than an empty list.
 */
export function canFailOpen(reason: Reason | undefined): boolean {
  return reason === "worker-down" || reason === "registrar-down";
}

/** Whether nothing is wrong with a machine, except that its worker is among the `unreached` ones. */
export function isMerelyUnreached(
  worker: string | undefined,
  reason: Reason | undefined,
  out: OutOfService | undefined,
): boolean {
  return reason === "worker-down" && worker !== undefined && out?.unreached?.includes(worker) === true;
}

/**
 * The text of the failed check for which a registrar has stopped this machine. A region reports only a limited number
 * of these. The remaining machines are recognised by a tag in their rows, and get a generic text.
 */
export function failedCheckOutput(id: string, out: OutOfService | undefined, row: MachineRow): string | undefined {
  if (out?.checks !== undefined && Object.hasOwn(out.checks, id)) return out.checks[id];
  return hasFailingTag(row) ? "it does not pass its checks" : undefined;
}

/**
 * Whether a stopped machine is failing a check, rather than stopped on purpose or in maintenance. `check` comes from
 * `failedCheckOutput`.
 */
export function isFailing(check: string | undefined): boolean {
  return check !== undefined && !check.startsWith("maintenance");
}
