/**
 * Serves a small HTTP API on the loopback address for the local fleet of `patina dev`. The agents are child processes
 * of that command's supervisor, so other commands, such as a restore, use this API to stop and start them.
 */
import { originOrHostProblem, isSafeName, type Port, problemResponse, serveApi } from "@patina/api";
import { AppError } from "@patina/base";
import { agentsOfCluster, type Fleet } from "@patina/operator";
import { Hono } from "hono";
import type { Supervisor } from "./supervisor.ts";

export async function serveControl(supervisor: Supervisor, fleet: Fleet, port: number): Promise<Port> {
  const app = new Hono();
  app.onError((thrown) => problemResponse(thrown));
  // Reject requests from web pages, which can reach loopback through a browser on this host. The argument `false` lets
  // clients other than browsers use any host name.
  app.use(async ({ req }, next) => {
    const request = { host: req.header("host"), origin: req.header("origin"), userAgent: req.header("user-agent") };
    const problem = originOrHostProblem(request, isSafeName, false);
    if (problem !== undefined) throw new AppError("origin-refused", problem);
    await next();
  });
  app.get("/agents", (c) => c.json({ agents: supervisor.states() }));
  app.post("/agents/:name/start", (c) => {
    supervisor.start(c.req.param("name"));
    return c.json({ ok: true });
  });
  app.post("/agents/:name/stop", async (c) => {
    await supervisor.stop(c.req.param("name"));
    return c.json({ ok: true });
  });
  app.post("/clusters/:cluster/stop", async (c) => {
    await Promise.all(agentsOfCluster(fleet, c.req.param("cluster")).map(({ name }) => supervisor.stop(name)));
    return c.json({ ok: true });
  });
  app.post("/clusters/:cluster/start", async (c) => {
    for (const { name } of agentsOfCluster(fleet, c.req.param("cluster"))) supervisor.start(name);
    await supervisor.waitUntilAllReady();
    return c.json({ ok: true });
  });
  return serveApi(app, { host: "127.0.0.1", port });
}
