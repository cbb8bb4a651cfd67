/** Errors of an agent that the cluster no longer accepts under its node id, each with what the operator does next. */
import type { AgentEvent } from "@patina/agent";
import { AppError, type Heads, type NodeId } from "@patina/base";
import type { DataDir } from "@patina/data-dir";
import type { SqliteStore } from "@patina/store";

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

/** The cluster has evicted this database. The next start moves it aside and begins with an empty one. */
export function abandonDatabase(
  dataDir: DataDir,
  { reason, known }: Pick<Extract<AgentEvent, { kind: "evicted" }>, "reason" | "known">,
): AppError {
  dataDir.abandonDatabase(reason, known);
  return new AppError(
    "member-evicted",
    `the database ${dataDir.databasePath} is outdated, and the next start replaces it: ${reason}`,
    {
      hint: "Start the agent again: it starts with an empty database and copies all data from the other members. It keeps the old database, and saves rows that only that one has to a file for `patina salvage`.",
    },
  );
}

/** The other members hold all its versions, so nothing has to be saved. */
export function badCheckpoint(store: Pick<SqliteStore, "holdings">): {
  readonly reason: string;
  readonly known: Heads;
} {
  const known = new Map([...store.holdings()].map(([origin, { head }]) => [origin, head]));
  return { reason: "it started from a checkpoint whose rows differ from those of the other members", known };
}

/** The next start uses a number above `boot`, so the cluster accepts it even if this machine's clock is behind. */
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
