/**
 * The messages that `patina status` shows when a checkpoint has writes which an agent lacks, for example after its disk
 * was restored from an old snapshot. A checkpoint is a backup, and its "taker" is the host that wrote it.
 */
import type { LostWrites, Manifest } from "@patina/checkpoint";
import { GLOBAL_CLUSTER } from "@patina/operator";

const RUNBOOK = "See ops/runbooks/old-disk.md";

/** The message for writes that no running member is expected to supply. */
export function lostFinding(
  cluster: string,
  { id, cause }: Pick<LostWrites, "id" | "cause">,
  isTakerRevoked: boolean,
): string {
  const where = cluster === GLOBAL_CLUSTER ? "--global" : `--region ${cluster}`;
  // The remedy takes a checkpoint first. Otherwise the restore would revert the running agents' latest writes.
  const remedy = `\`patina checkpoint create ${where} && patina region restore ${where} --from latest --replace\``;
  const caution = isTakerRevoked
    ? " The host that took that checkpoint has since been revoked, and the restore also accepts the rows and tokens that it created before its revocation."
    : "";
  return cause === "damaged"
    ? `the damaged checkpoint ${id} has writes that this agent lacks, perhaps revocations. Start the other members, or put its objects back. Then ${remedy} takes all that can be read, and accepts the loss of the rest`
    : `the checkpoint ${id} has writes that this agent lacks, so rows, deletions and revocations may be missing. Members that still have their disks supply them when they start. Otherwise ${remedy} brings them back, and keeps this agent's writes.${caution} ${RUNBOOK}`;
}

/**
 * The message for a removed node, or a clone of this host, that is still taking checkpoints. It suggests no restore,
 * because more writes will go missing for as long as that host runs apart from the cluster.
 */
export function growingFinding({ id, by }: Manifest, isOwnNode: boolean): string {
  const taker = isOwnNode ? "Another copy of this host" : `The removed node ${by.node}`;
  return `the checkpoint ${id} has writes that this agent lacks, so rows, deletions and revocations may be missing. ${taker} still takes checkpoints: let it reach the members again, or stop it. ${RUNBOOK}`;
}
