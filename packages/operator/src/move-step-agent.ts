/**
 * `patina move --settle` repairs a machine's interrupted move between regions, one step at a time. This file chooses
 * the agent for each step. A row's owner is the agent on the worker that runs the machine. A step that inserts the row
 * requires its owner, whereas any other step merely prefers the owner.
 */
import { WORKER_COLUMN } from "@patina/endpoints";
import type { MoveStep } from "@patina/moves";
import {
  preferOwnerConnection,
  connectToWorkerIfUp,
  type MoveState,
  type MachineKey,
  type RegionConnection,
} from "./move-regions.ts";
import type { RegionConnections } from "./region-connections.ts";

/**
 * Returns a connection to the agent that should perform the step, or "worker-down" if the step requires an
 * owner that is down. `current` is the existing connection to the step's region, through which `state` was read.
 */
export async function connectionForStep(
  step: MoveStep,
  key: MachineKey,
  current: RegionConnection,
  state: MoveState | undefined,
  { failed: failedUrls }: RegionConnections,
): Promise<RegionConnection | "worker-down"> {
  if (step.kind !== "arrive") {
    // The step deletes the row or records progress, which any agent can do. Prefer the owner, unless the owner is down
    // or a request to the owner has already failed in this run.
    const ownerConnection = await preferOwnerConnection(current, key);
    return failedUrls.has(ownerConnection.client.url) ? current : ownerConnection;
  }
  // `arrive` inserts the row in the new region. A repair needs it only if that region has lost the row, as in a
  // restore. `step.row` is then the old region's copy. Only its owner may insert it, or any agent if it has no owner.
  const worker = step.row[state?.worker_column ?? WORKER_COLUMN];
  if (typeof worker !== "string" || worker === "") return current;
  const workerConnection = connectToWorkerIfUp(current, worker);
  return workerConnection ?? "worker-down";
}
