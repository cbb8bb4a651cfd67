/**
 * Rows that are kept out of the map, and this router's switches:
 *
 *   GET  /v1/map/quarantine          invalid rows, and rows that ended the process, with the reasons
 *   POST /v1/map/quarantine/retry    processes them again
 *   GET  /v1/switches                PUT /v1/switches {tables, origins, features}: takes effect at once, and survives a restart
 */
import { jsonBody } from "@patina/api";
import type { Rib } from "@patina/router";
import type { Hono } from "hono";
import type { Reloads } from "./reloads.js";
import { parseSwitches, type RibFiles } from "./rib-files.js";

export interface MapParts {
  readonly rib: Rib;
  readonly reloads: Reloads;
  readonly files: RibFiles;
}

export function addMapRoutes(app: Hono, { rib, reloads, files }: MapParts): void {
  app.get("/v1/map/quarantine", (c) => c.json({ rows: rib.quarantine.list().map(toDocument) }));
  app.post("/v1/map/quarantine/retry", async (c) => {
    const before = rib.quarantine.size;
    rib.quarantine.acquit();
    await reloads.again();
    files.saveQuarantine();
    const { size } = rib.quarantine;
    return c.json({ applied: Math.max(0, before - size), remaining: size }); // Others may have been quarantined meanwhile.
  });
  app.get("/v1/switches", (c) => c.json(files.switches));
  app.put("/v1/switches", async (c) => {
    await files.switch(parseSwitches(await jsonBody(c)));
    return c.json(files.switches);
  });
}

export function toDocument(row: ReturnType<Rib["quarantine"]["list"]>[number]): Readonly<Record<string, unknown>> {
  const { table, app, region, reason, origin, sinceMs, lastGood } = row;
  return {
    table,
    app: app ?? null,
    region,
    reason,
    origin,
    since_ms: sinceMs,
    serves_last_good: lastGood !== undefined,
  };
}
