/**
 * The optional feature that lets Prometheus discover machines to scrape, through its HTTP service discovery
 * (`http_sd`). This file declares the setting and the route `/v1/discovery/prometheus`, and `targets.ts` builds the
 * list. Manual: ops/guide/operate/monitoring.md#prometheus-and-grafana.
 */
import { serve } from "@patina/api";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import type { Feature } from "@patina/daemon";
import { Slices } from "@patina/system";
import { z } from "zod";
import type { FollowedCatalog, RegionalContext } from "../context.ts";
import { notConfigured } from "../on-demand.ts";
import { prometheusTargets } from "./targets.ts";

const TARGETS_PER_STEP = 200;

const sections = {
  prometheus: z
    .strictObject({
      discovery: z.boolean().default(false).describe("Lists machines as targets at `/v1/discovery/prometheus`."),
    })
    .prefault({})
    .describe("Service discovery for Prometheus. `/metrics` needs no setting."),
};

export const prometheus: Feature<RegionalContext, typeof sections> = {
  sections,
  start({ routes, followCatalog }, config) {
    // The catalog is an in-memory list of the machines of all apps. `followCatalog` starts keeping it up to date.
    const followed = config.prometheus.discovery ? followCatalog() : undefined;
    serve(routes, API.listPrometheusTargets, async (c) => {
      if (followed === undefined) throw notConfigured("discovery for Prometheus", "prometheus.discovery");
      await followed.untilLoaded();
      const json = await targetsJson(followed, new URL(c.req.url).searchParams);
      return c.body(json, 200, { "content-type": "application/json" });
    });
  },
};

/** Builds the response in steps, so that app lookups are not held up while 50,000 targets are encoded. */
async function targetsJson({ catalog, source }: FollowedCatalog, query: URLSearchParams): Promise<string> {
  const slices = new Slices();
  const port = query.has("port") ? Number(query.get("port")) : undefined;
  if (port !== undefined && !(Number.isInteger(port) && port >= 1 && port <= 65_535)) {
    throw new AppError("bad-request", `port=${query.get("port")} is not a number from 1 to 65535`);
  }
  if (catalog.regions().length === 0) {
    throw new AppError("not-ready", "this agent does not know any region yet", { hint: "Try again." });
  }
  const apps = query.getAll("app");
  const regions = query.getAll("region");
  const isAll = query.get("all") === "true";
  const texts: string[] = [];
  for (const target of prometheusTargets(catalog, { apps, regions, port, isAll, mayHave: source.mayHave })) {
    if (texts.push(JSON.stringify(target)) % TARGETS_PER_STEP === 0) await slices.yieldToRequests();
  }
  return `[${texts.join()}]`;
}
