/**
 * Chooses the agent that performs a step of a machine's move. A row should be written by its owner: the agent on the
 * worker that runs the machine. A `Region` is a connection to one agent of a region.
 */
import { WORKER_COLUMN } from "@patina/endpoints";
import type { MoveStep } from "@patina/moves";
import { atOwner, atWorker, type MoveState, type MachineKey, type Region } from "./move-regions.js";
import type { RegionConnections } from "./region-connections.js";

/** `current` is the connection to the step's region, and `state` is what was read through it. */
export async function connectionForStep(
  step: MoveStep,
  key: MachineKey,
  current: Region,
  state: MoveState | undefined,
  { failed: failedUrls }: RegionConnections,
): Promise<Region | "worker-down"> {
  // Only `arrive` restores a row. The other steps delete the row, or record the progress of its move.
  if (step.kind !== "arrive") {
    // Prefer the row's owner, unless it has already failed in this run.
    const ownerConnection = await atOwner(current, key);
    return failedUrls.has(ownerConnection.client.url) ? current : ownerConnection;
  }
  // Only its owner may restore a row, but any agent may restore one that names no worker.
  const worker = step.row[state?.worker_column ?? WORKER_COLUMN];
  if (typeof worker !== "string" || worker === "") return current;
  const workerConnection = atWorker(current, worker);
  return workerConnection ?? "worker-down";
}
