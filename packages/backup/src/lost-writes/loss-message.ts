/**
 * A partitioned host keeps backing up writes that no other member has received, in a series of checkpoints called a
 * branch. This file chooses the warning about such writes for `patina status`, or none while they may still arrive.
 * `branches` are those that this agent has found itself. `notes` are the losses that any member has recorded in the
 * object store.
 */
import { hasAllWritesOf, type LostWrites, type Manifest } from "@patina/checkpoint";
import { revokedNodesIn } from "../shut-out-watch.ts";
import { growingFinding, lostFinding } from "./findings.ts";
import { holdsWrites } from "./held-writes.ts";
import type { MissingBranches } from "./missing-branches.ts";
import type { LostWritesWatchOptions } from "./watch-options.ts";

export function lossMessage(
  { database, self }: LostWritesWatchOptions,
  branches: MissingBranches,
  notes: readonly LostWrites[],
): string | undefined {
  // A branch is growing if a host outside the cluster, such as a removed node, keeps adding checkpoints. That is
  // reported first, because a restore cannot help until the host stops.
  const [growing] = branches.withStatus("growing");
  if (growing !== undefined) return growingFinding(growing, growing.by.node === self);

  // A branch is awaited, rather than lost, while a member may still supply its writes.
  const awaited = branches.withStatus("awaited");
  const mayStillArrive = (note: LostWrites): boolean => awaited.some((branch) => hasAllWritesOf(branch, note));
  const notedLoss = notes.find((note) => !holdsWrites(database, note) && !mayStillArrive(note));
  const loss = notedLoss ?? branches.withStatus("lost").map(toLossNote)[0];
  if (loss === undefined) return undefined;
  const isFromRevokedHost = revokedNodesIn(database).includes(loss.by ?? "");
  return lostFinding(database.cluster.name, loss, isFromRevokedHost);
}

/** The cause `ahead` means that the checkpoint is ahead of the members, rather than damaged. */
export function toLossNote({ id, holdings, by }: Manifest): LostWrites {
  return { id, holdings, cause: "ahead", by: by.node };
}
