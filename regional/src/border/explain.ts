/** What this agent knows about an app, and how reliable that is, for `patina explain`. */
import type { Daemon } from "@patina/daemon";
import type { BorderDriver } from "./border-driver.js";
import type { Detail } from "../machines/detail.js";
import { listInstances } from "../machines/instances.js";

export function explainApp(
  daemon: Daemon,
  border: BorderDriver,
  detail: Detail,
  app: string,
): Readonly<Record<string, unknown>> {
  const { store, nodeId, hasSynced } = daemon;
  const { name: region, generation } = store.cluster;
  const { isPublishing, doubts } = border.counts;
  const problem = border.problemOf(app);
  const { machines, leftOut } = listInstances(store, app, 1);
  let gaps = 0;
  for (const holding of store.holdings().values()) gaps += holding.gaps.size;
  return {
    region,
    generation,
    node: nodeId,
    class: detail.classOf(app) ?? null,
    machines: machines.length + leftOut,
    high_water: String(detail.highWater(app)),
    advertised: border.advertised(app) ?? null,
    ...(problem === undefined ? {} : { problem }),
    publishes: isPublishing,
    doubts,
    synced: hasSynced,
    peers: daemon.reachable().length,
    gaps,
    quarantined: store.quarantinedCount(),
    quarantine_reasons: store.apps.quarantined(app),
    hlc: String(store.highWater()),
  };
}
