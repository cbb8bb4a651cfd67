/** Errors of an agent that the cluster no longer accepts under its node id, each with what the operator does next. */
import { AppError, type NodeId } from "@patina/base";
import type { DataDir } from "@patina/data-dir";

/** A newer process runs with the same node id. */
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

/** The next start uses a number above `boot`, so the cluster accepts it even if this host's clock is behind. */
export function startAbove(dataDir: DataDir, boot: number): AppError {
  dataDir.startAbove(boot);
  return new AppError(
    "member-outlived",
    `the cluster has already seen a newer start (${boot}) of this node and ignores this one (${dataDir.identity.boot})`,
    {
      hint: "Start the agent again: it then uses a higher number. Another copy of its data directory ran, or the clock was set back.",
    },
  );
}
