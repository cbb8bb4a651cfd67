/**
 * Sets up the two things that an agent can report about its own cluster: the state of its members, and its restore
 * points (backups). The code for both is loaded on the first request.
 *
 * Members that have received the same changes should have the same rows, and compare them to make sure. This file also
 * remembers the members whose rows differ from this agent's, and raises the health warning `differing-copies`.
 */
import { isUpFor } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { lazy } from "../on-demand.ts";
import type { ClusterReporter, WorkerSources } from "./cluster-reporter.ts";
import type { RestorePointReader } from "./restore-points.ts";

/**
 * How long a difference is remembered, matching the alert PatinaCopiesDiffer. In a large cluster, it may be a long time
 * before the same two members compare their rows again.
 */
const DIFFERS_FOR_MS = 600_000;
/** The finding is delayed by this long, because agents merge their rows at once, which resolves most differences. */
const MERGED_WITHIN_SECONDS = 20;

export interface Overview {
  readonly reporter: () => Promise<ClusterReporter>;
  readonly restorePoints: () => Promise<RestorePointReader>;
}

export function overviewOf(daemon: Daemon, worker: WorkerSources = {}): Overview {
  const differs = watchDifferences(daemon);
  return {
    reporter: lazy(async () => new (await import("./cluster-reporter.ts")).ClusterReporter(daemon, differs, worker)),
    restorePoints: lazy(
      async () => new (await import("./restore-points.ts")).RestorePointReader(daemon.checkpointStore),
    ),
  };
}

/**
 * Returns a function that says whether a node's replica differs from this agent's. Tracking begins at startup, because
 * a difference may be detected long before anybody requests a report.
 */
function watchDifferences(daemon: Daemon): (node: string) => boolean {
  const detectedMsByNode = new Map<string, number>();
  const differs = (node: string): boolean =>
    daemon.now().monotonicMs - (detectedMsByNode.get(node) ?? -Infinity) < DIFFERS_FOR_MS;
  daemon.onEvent((event) => {
    if (event.kind === "divergence") detectedMsByNode.set(event.peer, daemon.now().monotonicMs);
    if (event.kind === "agreed") detectedMsByNode.delete(event.peer);
  });
  const findingText = (): string | undefined => {
    for (const node of detectedMsByNode.keys()) if (!differs(node)) detectedMsByNode.delete(node);
    const peer =
      detectedMsByNode.size === 0
        ? undefined
        : daemon.members().find((it) => isUpFor("work", it.state) && differs(it.nodeId));
    return (
      peer && `${peer.meta.api} has the same versions as this agent, but different rows, so checkpoints are paused`
    );
  };
  daemon.watchFinding("differing-copies", findingText, MERGED_WITHIN_SECONDS);
  return differs;
}
