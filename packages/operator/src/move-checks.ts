/**
 * `patina move` hands a machine's row to another worker. These are the checks that it makes before it changes anything.
 * `states` has each region's row for the machine, which is null in regions without one.
 *
 * A registrar is the `patina register` process, which writes the rows of containers, services and pods under ids such
 * as `iad-1/docker/…` and `k8s/…`.
 */
import { AppError } from "@patina/base";
import { NO_WORKER, WORKER_COLUMN } from "@patina/endpoints";
import { isDenied } from "./find-agent.ts";
import { APP_COLUMN, type MoveState, isDefiniteRejection, sendStep, type RegionConnection } from "./move-regions.ts";
import type { MoveMachine } from "./move-request.ts";

/**
 * Matches the id of a row that `patina register` manages, and captures the worker's name. A registrar recognises its
 * rows by that name, in both the id and the row.
 */
export const REGISTRAR_ROW_ID = /^([^/]+)\/(?:docker|file|consul)\//;

/**
 * Rejects moving a row that a registrar manages, because no registrar would ever update or delete it afterwards. The
 * row may still follow its own worker into another region.
 */
export function assertNotRegistrarManaged(states: readonly MoveState[], { id, to: toWorker }: MoveMachine): void {
  const currentWorkers = states.filter(({ row }) => row !== null).map(({ worker }) => worker);
  // The rows that the Kubernetes registrar writes have no worker.
  const isManagedPod = id.startsWith("k8s/") && currentWorkers.some((worker) => (worker ?? NO_WORKER) === NO_WORKER);
  if (isManagedPod) {
    throw new AppError(
      "bad-request",
      `${id} is a pod that \`patina register --kubernetes\` manages, so it cannot move`,
      {
        hint: "Move the pod in Kubernetes. Its row follows.",
      },
    );
  }
  const registrarWorker = REGISTRAR_ROW_ID.exec(id)?.[1];
  if (registrarWorker === undefined || currentWorkers.length === 0) return;
  const staysWithRegistrar = toWorker === registrarWorker;
  // An earlier release may have moved `iad-1/docker/web` to the worker fra-1. No registrar manages that row any more.
  const hasAlreadyLeftRegistrar = currentWorkers.some((worker) => worker !== registrarWorker);
  if (staysWithRegistrar || hasAlreadyLeftRegistrar) return;
  throw new AppError(
    "bad-request",
    `${id} is managed by \`patina register\` on ${registrarWorker}, so it cannot move`,
    {
      hint: `Start the service on ${toWorker}, where it gets a row of its own, and then stop it on ${registrarWorker}.`,
    },
  );
}

/** Rejects `--set` for the id, app and worker columns, which identify the machine and its owner. */
export function assertColumnsSettable(states: readonly MoveState[], { set }: MoveMachine): void {
  for (const { app_column: app = APP_COLUMN, worker_column: worker = WORKER_COLUMN } of states) {
    const fixed = ["id", app, worker].map((name) => name.toLowerCase());
    const column = Object.keys(set).find((name) => fixed.includes(name.toLowerCase()));
    if (column === undefined) continue;
    throw new AppError("bad-request", `--set cannot change ${column}`, {
      hint: "Nothing was changed. A machine keeps its id and its app when it moves, and --to names its worker.",
    });
  }
}

/**
 * Checks for write permission in the destination before the move begins, because even cancelling the move must write
 * there. This sends a request with an empty machine id, which cannot change anything. The agent checks the permission
 * first, so a rejection for any other reason shows that the caller may write.
 */
export async function assertMayWrite(target: RegionConnection): Promise<void> {
  try {
    await sendStep(target, { kind: "take", id: "" });
  } catch (thrown) {
    const hasPassedPermissionCheck = thrown instanceof AppError && !isDenied(thrown) && isDefiniteRejection(thrown);
    if (!hasPassedPermissionCheck) throw thrown;
  }
}
