/** Loads the code for the web page's data when the first page asks for it. */
import type { Daemon } from "@patina/daemon";
import { lazy } from "../on-demand.js";
import type { ClusterReporter } from "./cluster-reporter.js";
import type { RestorePointReader } from "./restore-points.js";

/** As the alert PatinaCopiesDiffer. In a large cluster, two members may not compare their rows again for long. */
const DIFFERS_FOR_MS = 600_000;
/** Two agents merge their rows at once, which ends most differences. */
const MERGED_WITHIN_SECONDS = 20;

export interface Overview {
  readonly reporter: () => Promise<ClusterReporter>;
  readonly restorePoints: () => Promise<RestorePointReader>;
}

/** A worker gives `routers`, the URLs of the routers that it knows. */
export function overviewOf(daemon: Daemon, routers?: () => readonly string[]): Overview {
  const differs = watchDifferences(daemon);
  return {
    reporter: lazy(async () => new (await import("./cluster-reporter.js")).ClusterReporter(daemon, differs, routers)),
    restorePoints: lazy(
      async () => new (await import("./restore-points.js")).RestorePointReader(daemon.checkpointStore),
    ),
  };
}

/** Follows them from the start, because a difference may be found long before anybody looks. Returns whether a node's copy differs. */
function watchDifferences(daemon: Daemon): (node: string) => boolean {
  const foundMs = new Map<string, number>();
  const differs = (node: string): boolean =>
    daemon.now().monotonicMs - (foundMs.get(node) ?? -Infinity) < DIFFERS_FOR_MS;
  daemon.onEvent((event) => {
    if (event.kind === "divergence") foundMs.set(event.peer, daemon.now().monotonicMs);
    if (event.kind === "agreed") foundMs.delete(event.peer);
  });
  const text = (): string | undefined => {
    for (const node of foundMs.keys()) if (!differs(node)) foundMs.delete(node);
    const peer =
      foundMs.size === 0 ? undefined : daemon.members().find((it) => it.state === "alive" && differs(it.nodeId));
    return (
      peer && `${peer.meta.api} has the same versions as this agent, but different rows, so checkpoints are paused`
    );
  };
  daemon.watchFinding("differing-copies", text, MERGED_WITHIN_SECONDS);
  return differs;
}
