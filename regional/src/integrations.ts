/** The routes of a regional agent for other tools, for history and for the web page. Each part loads its code when it is first needed. */
import { addHistoryRoutes, historyOperations, type Operations } from "@patina/api";
import { addDiscovery, type Daemon, discoveryOperations, lazy, notConfigured, overviewOf } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import { systemNow } from "@patina/system";
import type { Hono } from "hono";
import { stream } from "hono/streaming";
import type { z } from "zod";
import type { regionalConfigSchema } from "./config.js";
import { Detail } from "./machines/detail.js";
import { changesIn, machinesAt } from "./history/answers.js";
import type { Journal } from "./history/journal.js";
import type { Recorder } from "./history/recorder.js";
import type { Workers } from "./machines/workers.js";

export const integrationOperations: Operations = {
  ...discoveryOperations,
  ...historyOperations,
  "GET /v1/catalog": {
    right: "read",
    summary: "Streams the machines of all apps, with every change.",
    gives: "application/x-ndjson",
  },
  "GET /v1/overview": {
    right: "read",
    summary: "Sums up the health of this region.",
    query: { workers: "true: lists every worker." },
  },
  "GET /v1/restore-points": { right: "read", summary: "Lists times to which this region can be restored." },
  "GET /v1/restore-points/:id": { right: "read", summary: "Shows what a restore of a checkpoint would fetch." },
};

interface Parts {
  readonly daemon: Daemon;
  readonly config: z.infer<typeof regionalConfigSchema>;
  readonly workers: Workers;
  readonly rules: EndpointRules;
}

export interface Integrations {
  /** Call it once the agent serves. */
  start(): Promise<void>;
  close(): Promise<void>;
}

export async function addIntegrations(routes: Hono, parts: Parts): Promise<Integrations> {
  const { daemon, config, workers, rules } = parts;
  const { name: region } = daemon.store.cluster;
  const feed = lazy(
    async () => new (await import("./machines/catalog-feed.js")).CatalogFeed(daemon, new Detail(daemon.store), workers),
  );
  routes.get("/v1/catalog", async (c) => {
    const gone = new AbortController();
    const lines = (await feed()).open(gone.signal);
    c.header("content-type", "application/x-ndjson");
    return stream(c, async (out) => {
      out.onAbort(() => gone.abort());
      for await (const line of lines) await out.write(`${JSON.stringify(line)}\n`);
    });
  });
  const discovery = await addDiscovery(routes, {
    daemon,
    config,
    rules,
    keepMs: Infinity,
    regions: () => [region],
    mayHave: () => true,
    async *open(_region, _attempt, signal) {
      yield* (await feed()).open(signal);
    },
  });
  const { reporter, restorePoints } = overviewOf(daemon);
  routes.get("/v1/overview", async (c) => c.json((await reporter()).report(c.req.query("workers") === "true")));
  routes.get("/v1/restore-points", async (c) => c.json(await (await restorePoints()).list(region)));
  routes.get("/v1/restore-points/:id", async (c) =>
    c.json(await (await restorePoints()).preview(region, c.req.param("id"))),
  );
  const recorder = await addHistory(routes, parts);
  return {
    start: async () => discovery?.start(),
    close: async () => {
      recorder?.close();
      await discovery?.close();
    },
  };
}

async function addHistory(routes: Hono, { daemon, config, rules }: Parts): Promise<Recorder | undefined> {
  const { enabled, days, changes_max: changesMax } = config.history;
  const options = { keepMs: days * 86_400_000, changesMax, addressColumn: rules.addressColumn };
  const recorder = enabled ? new (await import("./history/recorder.js")).Recorder(daemon, options) : undefined;
  const journal = (): Journal => {
    if (recorder === undefined) throw notConfigured("history", "history.enabled");
    return recorder.journal;
  };
  const { name: region } = daemon.store.cluster;
  addHistoryRoutes(
    routes,
    {
      changes: async (app, range) => changesIn(journal(), region, app, range),
      machinesAt: async (app, atMs) => machinesAt(journal(), region, app, atMs),
    },
    () => systemNow().wallMs,
  );
  return recorder;
}
