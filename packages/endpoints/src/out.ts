/** Why a machine gets no traffic although its row says that it is started, and why a registrar has stopped one. */
import { hasFailingTag, type MachineRow } from "./labels.js";

/** Facts about a worker. Its machines are in no list, not even as the last resort. */
export type Exclusion = "removed" | "drained" | "shut-down" | "evicted" | "left" | "renamed";

/** Why nobody can confirm the rows of a worker that runs. */
export type Unconfirmed = "late" | "returning" | "flapping";

export const UNCONFIRMED_TEXTS: Readonly<Record<Unconfirmed, string>> = {
  late: "its changes are not arriving",
  returning: "it was declared dead, and its changes have not arrived since",
  flapping: "its connection keeps dropping",
};

/** What a region says about the machines of one answer. Missing while all is well, and from agents of an earlier release. */
export interface Out {
  /** The whole region is drained. */
  readonly drained?: true;
  readonly workers?: Readonly<Record<string, Exclusion>>;
  /** Registrars that have fallen silent, as the beginnings of their rows' ids: `WORKER/SOURCE/`, or `k8s/CLUSTER/[NAMESPACE/]` for rows without a worker. */
  readonly registrars?: readonly string[];
  /** By worker, the ids of machines that came from a former host of that name. They are in no list. */
  readonly former?: Readonly<Record<string, Readonly<Record<string, true>>>>;
  /** Silent workers that have been gone for over an hour. Their machines no longer count for the size of the region. */
  readonly departed?: readonly string[];
  /** Running workers whose machines get traffic only if the region has no other that the caller accepts, each with its `Unconfirmed` cause. */
  readonly unconfirmed?: Readonly<Record<string, string>>;
  /** By id, the failed check for which a registrar has stopped a machine. */
  readonly checks?: Readonly<Record<string, string>>;
}

export type Reason =
  | Exclusion
  | "former-host"
  | "region-drained"
  | "region-lost"
  | "worker-down"
  | "registrar-down"
  | "unconfirmed";

/** Why a machine that is meant to serve does not pass. */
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
  "worker-down": "its worker's agent does not answer",
  unconfirmed: "its worker cannot be confirmed, so other machines of its region are preferred",
  "registrar-down": "the lease of its registrar or scheduler has expired",
};

export interface MachineOnWorker {
  readonly id: string;
  readonly worker: string | undefined;
  readonly isWorkerDown: boolean;
}

/** Undefined for a machine that its worker and its registrar vouch for. */
export function reasonOf({ id, worker, isWorkerDown }: MachineOnWorker, out: Out | undefined): Reason | undefined {
  if (worker !== undefined && out?.workers !== undefined && Object.hasOwn(out.workers, worker))
    return out.workers[worker];
  if (out?.drained === true) return "region-drained";
  if (worker !== undefined && out?.former?.[worker]?.[id] === true) return "former-host";
  if (isWorkerDown) return "worker-down";
  const isSilent = (prefix: string): boolean => id.startsWith(prefix) && isLeaseOf(worker, prefix);
  return out?.registrars?.some(isSilent) === true ? "registrar-down" : undefined;
}

/** A worker's name may have a slash, so `a/b/` is a lease of the worker `a`, and not of the worker `a/b`. */
function isLeaseOf(worker: string | undefined, prefix: string): boolean {
  if (worker === undefined) return prefix.startsWith("k8s/");
  return prefix.startsWith(`${worker}/`) && prefix.indexOf("/", worker.length + 1) === prefix.length - 1;
}

/** Silence is no proof that a machine has ended, so such a machine is still better than an empty list. */
export function isLastResort(reason: Reason | undefined): boolean {
  return reason === "worker-down" || reason === "registrar-down";
}

/** The output of the check for which a registrar has stopped this machine. Only some have an output, but every such row has the tag. */
export function failedCheck(id: string, out: Out | undefined, row: MachineRow): string | undefined {
  if (out?.checks !== undefined && Object.hasOwn(out.checks, id)) return out.checks[id];
  return hasFailingTag(row) ? "it does not pass its checks" : undefined;
}

/** Whether a stopped machine is meant to serve. `check` is from `failedCheck`. */
export function isFailing(check: string | undefined): boolean {
  return check !== undefined && !check.startsWith("maintenance");
}
