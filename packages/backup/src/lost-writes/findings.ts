/** The words in which an agent reports writes that only the store has. */
import type { LostWrites, Manifest } from "@patina/checkpoint";
import { GLOBAL_CLUSTER } from "@patina/operator";

const RUNBOOK = "See ops/runbooks/old-disk.md";

export function lostFinding(
  cluster: string,
  { id, cause }: Pick<LostWrites, "id" | "cause">,
  isTakerRevoked: boolean,
): string {
  const where = cluster === GLOBAL_CLUSTER ? "--global" : `--region ${cluster}`;
  // Without a checkpoint of this moment, the restore would put the latest writes of the running agents aside.
  const remedy = `\`patina checkpoint create ${where} && patina region restore ${where} --from latest --replace\``;
  const caution = isTakerRevoked
    ? " A host that is revoked by now took that checkpoint, and the restore also admits the rows and tokens that it made before."
    : "";
  return cause === "damaged"
    ? `the damaged checkpoint ${id} has writes that this agent lacks, perhaps revocations. Start the other members, or put its objects back. Then ${remedy} takes all that can be read, and accepts the loss of the rest`
    : `the checkpoint ${id} has writes that this agent lacks, so rows, deletions and revocations may be missing. Members that still have their disks supply them when they start. Otherwise ${remedy} brings them back, and keeps this agent's writes.${caution} ${RUNBOOK}`;
}

export function growingFinding({ id, by }: Manifest, isOwnNode: boolean): string {
  const taker = isOwnNode ? "Another copy of this host" : `The removed node ${by.node}`;
  return `the checkpoint ${id} has writes that this agent lacks, so rows, deletions and revocations may be missing. ${taker} still takes checkpoints: let it reach the members again, or stop it. ${RUNBOOK}`;
}
