/**
 * The API routes that report this agent's own state: its liveness, readiness and metrics, and the _digest_ (a hash of
 * all rows) by which replicas are compared.
 */
import { API } from "@patina/contract";
import type { Hono } from "hono";
import { isReader } from "../access/middleware.ts";
import { serve } from "../serve.ts";
import type { AgentPort } from "../ports.ts";

export function addStateRoutes(app: Hono, agent: AgentPort): void {
  serve(app, API.getDigest, (c) => {
    return { cluster: agent.cluster, node: agent.nodeId, ...agent.digest(c.req.query("buckets")) };
  });
  // The cluster's name tells a client which of its credentials to use.
  serve(app, API.getLiveness, () => ({ status: "ok" as const, cluster: agent.cluster.name }));
  serve(app, API.getReadiness, (c) => {
    const readiness = agent.readiness();
    if (!readiness.ready) c.status(503);
    // The reasons mention addresses and data. A caller without the read permission therefore gets only the result, and
    // the certificate's expiry, which TLS reveals anyway.
    if (isReader(c)) return readiness;
    const { ready, certificate_ended: expiredAt } = readiness;
    return expiredAt === undefined ? { ready } : { ready, certificate_ended: expiredAt };
  });
  serve(app, API.getMetrics, async (c) =>
    c.text(await agent.metrics(), 200, { "content-type": "text/plain; version=0.0.4" }),
  );
}
