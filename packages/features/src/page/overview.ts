/** Loads the code for the web page's data when the first page asks for it. */
import type { Daemon } from "@patina/daemon";
import { lazy } from "../on-demand.js";
import type { ClusterReporter } from "./cluster-reporter.js";
import type { RestorePointReader } from "./restore-points.js";

export interface Overview {
  readonly reporter: () => Promise<ClusterReporter>;
  readonly restorePoints: () => Promise<RestorePointReader>;
}

export function overviewOf(daemon: Daemon): Overview {
  // Followed from the start, because a difference may be found long before anybody looks.
  const differing = new Set<string>();
  daemon.onEvent((event) => {
    if (event.kind === "divergence") differing.add(event.peer);
    if (event.kind === "agreed") differing.delete(event.peer);
  });
  return {
    reporter: lazy(async () => new (await import("./cluster-reporter.js")).ClusterReporter(daemon, differing)),
    restorePoints: lazy(
      async () => new (await import("./restore-points.js")).RestorePointReader(daemon.checkpointStore),
    ),
  };
}
