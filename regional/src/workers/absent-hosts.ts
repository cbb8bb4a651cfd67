/**
 * Lists the absent hosts that `AutoRemoval` may remove. A worker name such as `iad-2` may have been used by several
 * hosts, and each host may have had several node ids. A host is absent if this agent has lost contact with all its ids.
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
    // A renamed worker's former name has no hosts. It is therefore exempt, as its machines may still be running.
    for (const { nodes } of database.workerRows.hosts(worker)) {
      const lostContacts = nodes.flatMap((node) => workers.absenceOf(node) ?? []);
      if (lostContacts.length < nodes.length) continue;
      // A drained worker is exempt, because a repair may take days.
      if (adminState.drain !== undefined) continue;
      const isRemovedByOperator = nodes.every((node) => removedNodes(adminState).includes(node));
      if (isRemovedByOperator) continue;

      const sinceMs = Math.max(countFromMs, ...lostContacts.map((it) => it.sinceMs));
      // The region records a departure if the agent stopped cleanly, or if most members have lost contact with it.
      const isDeparted = lostContacts.every(({ isRecorded }) => isRecorded);
      // `AutoRemoval` stores its progress under each of the ids, so the first record stands for all, if all have one.
      const records = nodes.map((node) => storedRecordOf(adminState, node));
      const record = records.includes(undefined) ? undefined : records[0];
      hosts.push({ id: nodes.join(), worker, nodes, sinceMs, isDeparted, record });
    }
  }
  return hosts;
}
