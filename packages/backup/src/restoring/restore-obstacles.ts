/**
 * Answers the question in a restore's plan: could this agent restore now? It tries what the agent would do after the
 * commit, without downloading the checkpoint or writing to the store.
 */
import { dirname, resolve } from "node:path";
import { type AppError, asAppError } from "@patina/base";
import { assertDiskSpace, checkOwnership, foreignStoreError, listCheckpoints, readManifest } from "@patina/checkpoint";
import type { Api, Body } from "@patina/contract";
import type { BackupContext } from "../service-context.ts";
import { withStoreTimeout } from "./prepare-data-dir.ts";

/** A store that needs longer for a few small requests counts as unreadable. The command waits somewhat longer. */
export const STORE_CHECK_WITHIN_MS = 15_000;

/** Returns every reason why the agent could not restore, so that the operator can fix them all at once. */
export async function findRestoreObstacles(
  { options }: BackupContext,
  { checkpoint, bytes }: Body<Api["checkRestore"]>,
): Promise<AppError[]> {
  const outcomes = await Promise.allSettled([
    withStoreTimeout(assertCanRead(options, checkpoint), STORE_CHECK_WITHIN_MS, options.objects),
    // The new data directory is built beside the old one.
    assertDiskSpace(dirname(resolve(options.nodeDir)), bytes),
    options.assertCouldReopen(),
  ]);
  return outcomes.flatMap((outcome) => (outcome.status === "rejected" ? [asAppError(outcome.reason)] : []));
}

/** Opens the store afresh, because the running agent may have cached a key that it cannot read again. */
async function assertCanRead(
  { openAfresh, claimant, database }: BackupContext["options"],
  checkpoint: string | undefined,
): Promise<void> {
  const cluster = database.cluster.name;
  const objects = await openAfresh();
  if ((await checkOwnership(objects, cluster, claimant())) === "foreign") throw foreignStoreError(objects, cluster);
  if (checkpoint === undefined) await listCheckpoints(objects, cluster, undefined, 1);
  else await readManifest(objects, cluster, checkpoint);
}
