/** A router whose map takes longer to load than its watchdog lets the main thread be blocked. */
import { join } from "node:path";
import { hlcFromMs, type RowWrite } from "@patina/base";
import { heartbeatWrite, placementWrites } from "@patina/router";
import { SqliteStore } from "@patina/store";
import { newDbId, readSqlFiles, systemNow } from "@patina/system";
import { CHECKOUT, type Host } from "@patina/testkit";
import { expect, onTestFinished, test, vi } from "vitest";
import { startQuietFleet } from "../testing/fleets.js";

const APPS = 200_000;
const ROWS_PER_WRITE = 10_000;

/** The index of one region, whose agents do not answer. */
function fillIndex({ nodeDir }: Host, node: string): void {
  const { wallMs } = systemNow();
  const schemaSql = readSqlFiles([join(CHECKOUT, "global/schema")], { code: "schema-invalid" }).sql;
  const cluster = { name: "global", generation: 1 };
  const store = new SqliteStore({ path: join(nodeDir, "state.db"), cluster, node, newDbId, schemaSql });
  const highWater = hlcFromMs(wallMs);
  const heartbeat = {
    generation: 1,
    highWater,
    apis: ["http://127.0.0.1:9"],
    agents: 1,
    apps: APPS,
    location: undefined,
  };
  const writes: RowWrite[][] = [[heartbeatWrite("iad", heartbeat, undefined, wallMs)]];
  for (let at = 0; at < APPS; at += ROWS_PER_WRITE) {
    const apps = Array.from({ length: ROWS_PER_WRITE }, (_, i) => `app-${at + i}`);
    writes.push(
      placementWrites(
        "iad",
        1,
        apps.map((app) => ({ app, class: "serving", highWater })),
      ),
    );
  }
  for (const rows of writes) {
    const [outcome] = store.commit([{ kind: "rows", rows }], wallMs);
    if (outcome?.ok !== true) throw outcome?.error ?? new Error("no outcome");
  }
  store.close();
}

test("it starts, never reports an app as absent while it loads, and then answers", { timeout: 120_000 }, async () => {
  const fleet = await startQuietFleet({ global: 1, iad: 0 }, { "watchdog.abort_after_ms": 2000 });
  onTestFinished(async () => fleet.stop());
  const router = fleet.host("global-1");
  const { client } = router;
  const { node } = await router.digest();
  await router.stop();
  fillIndex(router, node);
  router.launch();
  const results = new Set<string>();
  await vi.waitFor(
    async () => {
      expect(router.failures).toEqual([]);
      const path = `/v1/apps/app-${APPS - 1}/placement`;
      const { result } = await client.request<{ result: string }>(path, { accept: [404, 503] });
      results.add(result);
      expect(result).toBe("found");
      expect((await client.request<{ total: number }>("/v1/apps?limit=1")).total).toBe(APPS);
    },
    { timeout: 90_000, interval: 20 },
  );
  expect([...results].filter((result) => result === "absent")).toEqual([]);
});
