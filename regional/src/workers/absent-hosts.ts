/**
 * A region can automatically remove the hosts that stay away for too long. This file lists the candidates, each with
 * the start of its absence. A worker name such as `iad-2` may have been used by several hosts, and each host may have
 * had several node ids. A host is absent if this agent has lost contact with all its ids. An absent host is no
 * candidate if its worker is drained, or if an operator has already removed the host.
 */
import { absenceOf as storedRecordOf, type AbsentHost, removedNodes } from "@patina/endpoints";
import type { HostAgent } from "../machines/host-agent.js";
import type { Workers } from "../machines/workers.js";

export interface AbsentWorkerHost extends AbsentHost {
  readonly worker: string;
  /** All node ids that the host has had. */
  readonly nodes: readonly string[];
}

/** An absence that began before `countFromMs` is counted only from then on. */
export function absentHosts({ database }: HostAgent, workers: Workers, countFromMs: number): AbsentWorkerHost[] {
  const hosts: AbsentWorkerHost[] = [];
  for (const worker of workers.withAbsentHosts) {
    const adminState = database.orders.of(worker);
    // If a host was renamed, its old name has no hosts, and is never removed: the machines may still be running.
    for (const { nodes } of database.workerRows.hosts(worker)) {
      const lostContacts = nodes.flatMap((node) => workers.absenceOf(node) ?? []);
      if (lostContacts.length < nodes.length) continue;
      // A drained worker is exempt, because a repair may take days.
      if (adminState.drain !== undefined) continue;
      const isRemovedByOperator = nodes.every((node) => removedNodes(adminState).includes(node));
      if (isRemovedByOperator) continue;

      const sinceMs = Math.max(countFromMs, ...lostContacts.map((it) => it.sinceMs));
      // The region marks a node as departed (`isRecorded`) if it stopped cleanly, or most members have lost contact.
      const isDeparted = lostContacts.every(({ isRecorded }) => isRecorded);
      // The removal's progress is stored as the same record under each id. If any id lacks it, the host has no record.
      const records = nodes.map((node) => storedRecordOf(adminState, node));
      const record = records.includes(undefined) ? undefined : records[0];
      hosts.push({ id: nodes.join(), worker, nodes, sinceMs, isDeparted, record });
    }
  }
  return hosts;
}
