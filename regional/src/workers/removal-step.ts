/**
 * Writes one step of the automatic removal of an absent host. A replicated record tracks the progress:
 *
 * 1. At first, it only says how long the host has been absent.
 * 2. At the region's time limit, `isRemoved` is set. The host is evicted as a member, and its machines are hidden.
 * 3. Three days later, the host's rows are deleted. `droppedIn` records the region's generation at that time, a number
 *    that changes with each restore from a backup.
 *
 * The host may still be running behind a network partition, so it can revert every step when it returns.
 */
import type { RowWrite } from "@patina/base";
import { PATINA } from "@patina/daemon";
import type { AbsenceRecord } from "@patina/endpoints";
import type { HostAgent } from "../machines/host-agent.js";
import type { Workers } from "../machines/workers.js";
import type { AbsentWorkerHost } from "./absent-hosts.js";
import { deleteHostRows } from "./removed-host-rows.js";
import { writeRows } from "./write-rows.js";

export async function writeRemovalStep(
  daemon: HostAgent,
  workers: Workers,
  host: AbsentWorkerHost,
  next: AbsenceRecord,
): Promise<void> {
  const { worker, record: previous } = host;
  // A restore from a backup may bring the rows back. It also starts a new generation, so they are deleted again.
  const isDeletionDue = next.droppedIn !== previous?.droppedIn;
  // `deleteHostRows` deletes the rows itself, but leaves the host's leases for the transaction with the new record.
  const leaseDeletions = isDeletionDue ? await deleteHostRows(daemon, workers, host) : [];
  const records = recordWrites(daemon, host, next);
  const evictions = next.isRemoved === true ? evictionWrites(daemon, host) : [];
  await writeRows(daemon, [...records, ...evictions, ...leaseDeletions]);

  const isNewlyRemoved = next.isRemoved !== previous?.isRemoved;
  if (!isNewlyRemoved) return;
  daemon.log.info({ worker }, "removed a worker that has stayed away");
  await daemon.events.recordDone(
    PATINA,
    { action: "remove", subject: worker },
    "it stayed away, so its rows are hidden",
  );
}

/** A host may have had several node ids, and the same record is stored for each. */
function recordWrites(daemon: HostAgent, { worker, nodes }: AbsentWorkerHost, record: AbsenceRecord): RowWrite[] {
  const adminRecords = daemon.database.orders;
  return nodes.map((node) => adminRecords.buildWrite(worker, `absence/${node}`, daemon.now().wallMs, record));
}

function evictionWrites({ database }: HostAgent, { nodes }: AbsentWorkerHost): RowWrite[] {
  return nodes.flatMap((node) => database.members.eviction(node) ?? []);
}
