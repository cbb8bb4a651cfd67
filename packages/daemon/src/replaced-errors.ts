/**
 * Builds the errors for an agent whose node id has been used by a later process, for example because its data directory
 * was copied. Each start of an agent has a number, `boot`, which is derived from the clock, and the members accept only
 * a node's highest number. Each error tells the operator what to do next.
 */
import { AppError, type NodeId } from "@patina/base";
import type { DataDir } from "@patina/data-dir";

/** The error for an agent while a newer process is running with the same node id. */
export function supersededError(node: NodeId, by: { readonly boot: number; readonly address: string }): AppError {
  const since = new Date(by.boot).toISOString();
  return new AppError(
    "member-doubled",
    `another agent runs as this node ${node}, at ${by.address}: it was started later (${since}), and the other members accept only that one`,
    {
      hint:
        "A data directory or a certificate was copied. Stop the copy, delete its data directory, and issue a new certificate for it " +
        "before you start it again. If the other agent is the copy, stop it: this one then resumes on its own.",
    },
  );
}

/**
 * Makes the next start use a number above `boot`, so that the cluster accepts it even if this host's clock is behind.
 * Returns the error with which this process exits.
 */
export function prepareRestartAboveBoot(dataDir: DataDir, boot: number): AppError {
  dataDir.setNextBootAbove(boot);
  return new AppError(
    "member-outlived",
    `the cluster has already seen a newer start (${boot}) of this node and ignores this one (${dataDir.identity.boot})`,
    {
      hint: "Start the agent again: it then uses a higher number. Another copy of its data directory ran, or the clock was set back.",
    },
  );
}
