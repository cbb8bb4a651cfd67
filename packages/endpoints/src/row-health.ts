/**
 * Evaluates the health of a single machine row, for endpoint lists, health reports and explanations.
 *
 * A machine can be unhealthy because of its own row: it is not started, or its address is invalid. It can also be
 * unhealthy for a `Reason` outside its row, such as `drained` or `worker-down`.
 */
import {
  addressOf,
  defaultEndpointRules,
  type EndpointRules,
  firstUnmetColumn,
  hasAddressValue,
  isStartedRow,
  machineIdOf,
  readColumn,
} from "./endpoint-rules.ts";
import type { MachineRow } from "./labels.ts";
import { type MachineStatus, statusOf } from "./machine-status.ts";
import {
  type Cause,
  failedCheckOutput,
  isFailing,
  newOwnerOf,
  type OutOfService,
  type Reason,
  REASON_TEXTS,
  outOfServiceReason,
} from "./out.ts";
import type { DownWorkers, RegionMachines } from "./region-machines.ts";

/** The column that names the worker in tables that do not say which one does. */
export const WORKER_COLUMN = "worker";

interface RowAssessment {
  readonly id: string;
  readonly worker: string | undefined;
  readonly reason: Reason | undefined;
}

/** Finds a row's id and worker, and any reason that its region reports for not using the machine. */
export function assessRow(
  row: MachineRow,
  hosts: DownWorkers | undefined,
  out: OutOfService | undefined,
  rules: EndpointRules,
): RowAssessment {
  const id = machineIdOf(row, rules);
  const column = workerColumnOf(row, hosts);
  if (column === undefined) {
    return { id, worker: undefined, reason: outOfServiceReason({ id, worker: undefined, isWorkerDown: false }, out) };
  }
  const worker = String(row[column]);
  const isWorkerDown = Object.hasOwn(hosts?.[column] ?? {}, worker);
  return { id, worker, reason: outOfServiceReason({ id, worker, isWorkerDown }, out) };
}

/** Finds the column that names this row's worker, which can differ between tables. */
function workerColumnOf(row: MachineRow, downByColumn: DownWorkers | undefined): string | undefined {
  const candidates = downByColumn === undefined ? [WORKER_COLUMN] : Object.keys(downByColumn);
  return candidates.find((column) => typeof row[column] === "string" && row[column] !== "");
}

/** Why the row's worker, registrar or region makes it unhealthy, whatever the row's own state is. */
export function rowOutOfServiceReason(
  region: RegionMachines,
  row: MachineRow,
  rules = defaultEndpointRules,
): Reason | undefined {
  return assessRow(row, region.hosts, region.out, rules).reason;
}

export function statusOfRow(region: RegionMachines, row: MachineRow, rules: EndpointRules): MachineStatus {
  const { id, reason } = assessRow(row, region.hosts, region.out, rules);
  const unmetColumn = firstUnmetColumn(row, rules);
  if (unmetColumn === undefined) return statusOf({ row, isStarted: true });
  const { status, cause } = statusOf({ row, isStarted: false, reason, check: failedCheckOutput(id, region.out, row) });
  const value = String(readColumn(row, unmetColumn));
  return { status, cause: cause ?? (value === status ? undefined : `its ${unmetColumn} is ${value || "empty"}`) };
}

/**
 * Explains in words why a row is not a healthy endpoint, or returns undefined if it is one. Unlike `healthOfRow`, this
 * also reports a machine that was stopped on purpose, or that has no address.
 */
export function explainIfUnhealthy(region: RegionMachines, row: MachineRow, rules: EndpointRules): string | undefined {
  const { id, worker = "", reason } = assessRow(row, region.hosts, region.out, rules);
  const unmetColumn = firstUnmetColumn(row, rules);
  if (unmetColumn !== undefined) {
    // The machine is not started. Without a failed check to quote, the text is like "its state is stopped".
    return failedCheckOutput(id, region.out, row) ?? `its ${unmetColumn} is ${String(readColumn(row, unmetColumn))}`;
  }
  if (reason === "address-reused")
    return `its worker is unreachable, and its address belongs to ${newOwnerOf(id, worker, region.out)} now`;
  if (reason !== undefined) return REASON_TEXTS[reason];
  return addressOf(row, rules) === undefined ? `its ${rules.addressColumn} is empty or invalid` : undefined;
}

/**
 * Returns `passing` for a healthy row, and otherwise the cause. Returns undefined for a row that is not meant to serve,
 * such as a stopped machine. A started row without an address is healthy, because a batch job needs none.
 */
export function healthOfRow(
  region: RegionMachines,
  row: MachineRow,
  rules: EndpointRules,
): Cause | "passing" | undefined {
  const { id, reason } = assessRow(row, region.hosts, region.out, rules);
  if (!isStartedRow(row, rules)) {
    // A registrar marks a machine as stopped if it fails a check or is in maintenance. Only the former is a fault.
    const wasStoppedByCheck = isFailing(failedCheckOutput(id, region.out, row));
    if (!wasStoppedByCheck) return undefined;
    return reason ?? "failed-check";
  }
  if (reason !== undefined) return reason;
  const isAddressInvalid = hasAddressValue(row, rules) && addressOf(row, rules) === undefined;
  return isAddressInvalid ? "invalid-address" : "passing";
}
