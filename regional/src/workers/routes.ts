/** The routes of a worker's life cycle. */
import type { Daemon } from "@patina/daemon";
import type { Hono } from "hono";
import type { Workers } from "../machines/workers.js";

export function addWorkerRoutes(app: Hono, daemon: Daemon, workers: Workers): void {
  const { store, nodeId, apiUrl } = daemon;
  const { name: region } = store.cluster;
  app.get("/v1/workers", (c) => {
    const apis = new Map([...daemon.members().map((it) => [it.nodeId, it.meta.api] as const), [nodeId, apiUrl]]);
    const named = [...store.workers.all()].map(([node, worker]) => {
      return { worker, node, api: apis.get(node) ?? null, state: workers.down.get(worker) ?? "up" };
    });
    return c.json({ region, self: store.owners.self.worker, workers: named });
  });
}
