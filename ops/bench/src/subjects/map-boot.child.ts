/**
 * Starts with a full index on its disk and builds the map from it, as a global agent does before it opens a socket. With
 * `bare`, it only reads the rows. The result goes to stdout as one line of JSON.
 */
import { join } from "node:path";
import { RibFiles, SCHEMA_FILES, StoreRows } from "@patina/global";
import { readSchema } from "@patina/daemon";
import { Rib } from "@patina/router";
import { newDbId, newNodeId, systemNow } from "@patina/system";
import { SqliteStore } from "@patina/store";
import { createLogger } from "@patina/telemetry";
import { Database } from "@patina/sqlite";
import { INDEX_CLUSTER, INDEX_FILE, type MapBoot } from "./map-boot.js";

const [dir = ".", mode] = process.argv.slice(2);
const path = join(dir, INDEX_FILE);
const before = heapBytes();
const startMs = performance.now();
const apps = mode === "bare" ? readBare() : loadMap();
const elapsedMs = performance.now() - startMs;
const peakBytes = process.resourceUsage().maxRSS * 1024;
const report: MapBoot = { apps: apps(), elapsedMs, heapBytes: heapBytes() - before, peakBytes };
process.stdout.write(`${JSON.stringify(report)}\n`);

/** Returns a function that counts the apps. It also keeps the map from being garbage-collected before its size is measured. */
function loadMap(): () => number {
  const store = new SqliteStore({
    path,
    cluster: INDEX_CLUSTER,
    node: newNodeId(),
    newDbId,
    schemaSql: readSchema(SCHEMA_FILES),
  });
  const { journal, quarantine, switches } = new RibFiles(dir, createLogger("silent", "bench"));
  const rib = new Rib({
    rows: new StoreRows(store),
    journal,
    quarantine,
    switches: () => switches,
    wallMs: () => systemNow().wallMs,
    onQuarantined: ({ reason }) => {
      throw new Error(`a row of the bench's own is bad: ${reason}`);
    },
  });
  rib.reload();
  return () => rib.fib.size;
}

function readBare(): () => number {
  const rows = new Database(path, { readonly: true })
    .prepare("SELECT app, region, class FROM placements ORDER BY app, region")
    .raw()
    .iterate() as Iterable<[string, string, string]>;
  const seen = new Set<string>();
  for (const [app] of rows) seen.add(app);
  return () => seen.size;
}

function heapBytes(): number {
  globalThis.gc?.();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

process.exit();
