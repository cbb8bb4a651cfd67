/**
 * The routes with which an operator manages one router's map, its in-memory table of which regions run each app. Two
 * routes list and retry the quarantine, which holds the invalid index rows that are kept out of the map. The other two
 * read and set the "switches", with which an operator can turn off parts of the index or features at this router.
 */
import { admittedRequestOf, bodyOf, type EventsPort, serve } from "@patina/api";
import { type Answer, API } from "@patina/contract";
import type { MemoryIndex } from "@patina/router";
import type { Hono } from "hono";
import type { IndexLoader } from "./index-loader.ts";
import type { RouterStateFiles } from "./memory-index-files.ts";

export interface MapParts {
  /** The map and its quarantine. */
  readonly memoryIndex: MemoryIndex;
  /** Rebuilds the map from the database, which validates every row again. */
  readonly indexLoader: IndexLoader;
  /** Keeps the quarantine and the switches on disk. */
  readonly files: RouterStateFiles;
}

export function addMapRoutes(app: Hono, { memoryIndex, indexLoader, files }: MapParts, auditLog: EventsPort): void {
  serve(app, API.listMapQuarantine, () => ({ rows: memoryIndex.quarantine.list().map(quarantinedRowJson) }));
  serve(app, API.retryMapQuarantine, async () => {
    const before = memoryIndex.quarantine.size;
    // Suspects are rows that appear to have crashed the process. The reload tries them again too.
    memoryIndex.quarantine.clearSuspects();
    await indexLoader.reload();
    files.saveQuarantineSoon();
    const { size } = memoryIndex.quarantine;
    return { applied: Math.max(0, before - size), remaining: size }; // Others may have been quarantined meanwhile.
  });
  serve(app, API.getSwitches, () => files.switches);
  serve(app, API.setSwitches, async (c) => {
    await files.setSwitches(await bodyOf(c, API.setSwitches));
    const off = Object.values(files.switches).flat().join(", ");
    await auditLog.recordDone(admittedRequestOf(c), {
      action: "switch",
      subject: off === "" ? "everything on" : `off: ${off}`,
    });
    return files.switches;
  });
}

/** `lastGood` is the row's last valid value, which lookups keep using. */
export function quarantinedRowJson(
  row: ReturnType<MemoryIndex["quarantine"]["list"]>[number],
): Answer<typeof API.listMapQuarantine>["rows"][number] {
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
