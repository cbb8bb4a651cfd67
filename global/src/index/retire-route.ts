/**
 * Serves `DELETE /v1/regions/:region`, which removes a retired region's apps and heartbeat from the global index. Until
 * an operator does this, routers cannot tell a retired region from one that is down. The request is rejected while the
 * region could still publish, since its rows would come back.
 */
import { admittedRequestOf, serve } from "@patina/api";
import { AppError, type RowWrite, type SqlValue } from "@patina/base";
import { API, PUBLISHED_ROWS_MAX } from "@patina/contract";
import { defaultRouterConfig, gradeOf } from "@patina/placement";
import { systemNow, Slices } from "@patina/system";
import type { Hono } from "hono";
import { IndexRows } from "./index-rows.ts";
import { type IndexParts, writeRows } from "./index-routes.ts";

export function addRetireRoute(
  app: Hono,
  { daemon, memoryIndex, publisherAuth }: Omit<IndexParts, "metrics" | "fleetRule">,
): void {
  serve(app, API.retireRegion, async (c) => {
    const region = c.req.param("region");
    const index = new IndexRows(daemon.database);
    const [heartbeat] = index.regions(region);
    if (heartbeat === undefined) throw new AppError("region-unknown", `there is no region ${region}`);
    // With TLS, a region can publish only while the router has its CA, and is then in `publisherAuth.regions`.
    // Without TLS, any region may publish, so its heartbeats must also have stopped.
    const hasRecentHeartbeat =
      gradeOf(memoryIndex.regions.get(region), systemNow(), defaultRouterConfig).grade === "fresh";
    if (publisherAuth.regions.includes(region) || (publisherAuth.mayPublish(region) && hasRecentHeartbeat)) {
      throw new AppError("bad-request", `region ${region} may still publish`, {
        hint: "First stop its agents, and remove its CA from the routers: ops/guide/operate/regions.md#retiring-a-region.",
      });
    }
    const removeAll = async (): Promise<number> => {
      const slices = new Slices();
      let apps = 0;
      for (let after: string | undefined; ; await slices.yieldToRequests()) {
        const rows = await index.placementsOf(region, after, PUBLISHED_ROWS_MAX);
        if (rows.length === 0) break;
        apps += await writeRows(
          daemon,
          rows.map((row) => removal("placements", { app: row.app, region }, row)),
        );
        after = String(rows.at(-1)?.app);
      }
      // The heartbeat goes last, so that an interrupted request can be repeated.
      await writeRows(daemon, [removal("regions", { region }, heartbeat)]);
      return apps;
    };
    // Run the removal, and record it in the audit log under the caller's name.
    const operation = { action: "retire", subject: `region ${region}` };
    return {
      region,
      apps: await daemon.events.runAndRecord(admittedRequestOf(c), operation, removeAll, (apps) => `${apps} apps`),
    };
  });
}

/**
 * Builds the deletion of an index row. Index rows carry timestamps from their region's clock, so the deletion takes the
 * row's own timestamp plus one in order to win.
 */
function removal(
  table: string,
  values: RowWrite["values"],
  row: { readonly epoch: SqlValue; readonly hlc: SqlValue },
): RowWrite {
  return { table, values, deleted: true, stamp: { epoch: Number(row.epoch), hlc: BigInt(String(row.hlc)) + 1n } };
}
