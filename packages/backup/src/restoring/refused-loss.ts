/**
 * A starting agent never accepts data loss on its own. If damaged checkpoints would make it start without some of the
 * backed-up writes, it gets the error in this file, and waits. `patina status` shows the same remedy to the operator.
 */
import { AppError } from "@patina/base";
import type { Damaged } from "@patina/checkpoint";
import { GLOBAL_CLUSTER } from "@patina/operator";

export function throwIfDataLoss(cluster: string, losses: readonly Damaged[]): void {
  const [first] = losses;
  if (first === undefined) return;
  throw new AppError(
    "checkpoint-damaged",
    `the newest state of ${cluster} cannot be restored: ${first.checkpoint} is damaged: ${first.reason}`,
    { hint: remedyForLoss(cluster), details: { damaged: losses.map(({ checkpoint }) => checkpoint) } },
  );
}

export function remedyForLoss(cluster: string): string {
  const where = cluster === GLOBAL_CLUSTER ? "--global" : `--region ${cluster}`;
  return `Start a member that still has its data, or put the object back. To accept the loss: \`patina region restore ${where} --from latest\`; --dry-run shows what is missing. See ops/runbooks/damaged-checkpoint.md`;
}
