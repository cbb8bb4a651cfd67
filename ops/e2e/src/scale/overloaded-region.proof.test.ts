/** A region whose hosts are short of CPU must not lose capacity to false suspicions. */
import { availableParallelism } from "node:os";
import { API } from "@patina/contract";
import { type Host, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { suspectedDemotions } from "../testing/demotions.ts";
import { startQuietFleet } from "../testing/fleets.ts";
import { lines, send, STREAM } from "../testing/rows.ts";

const HOSTS = 6;
const BUSY_LOOPS_PER_CORE = 10;
const ROWS_PER_LOAD = 2000;
const OVERLOAD_MS = 60_000;
const WITHIN_MS = 180_000;

test("six agents share their cores with busy loops and bulk loads, and keep their machines listed", async () => {
  const fleet = await startQuietFleet({ iad: HOSTS }, {}, { initFlags: ["--standalone"] });
  onTestFinished(async () => fleet.stop());
  await fleet.machines.spread("web", HOSTS, fleet.workers);
  await fleet.untilEqual("iad");
  const host = fleet.host("iad-1");
  for (let n = 0; n < BUSY_LOOPS_PER_CORE * availableParallelism(); n++)
    host.startService(`busy-${n}`, ["sh", "-c", "while :; do :; done"]);

  const endMs = performance.now() + OVERLOAD_MS;
  const load = async (agent: Host): Promise<void> => {
    for (let n = 0; performance.now() < endMs; n++)
      await send(agent, "PUT", lines(`bulk-${agent.name}-${n}`, ROWS_PER_LOAD), STREAM);
  };
  const seen = { lists: 0, withSuspect: 0 };
  const look = async (): Promise<boolean> => {
    for (const { client } of fleet.workers) {
      const { regions } = await client.call(API.getPlacement, { path: { app: "web" }, timeoutMs: WITHIN_MS });
      seen.lists++;
      if (regions.some(({ out }) => out?.suspected !== undefined)) seen.withSuspect++;
    }
    return performance.now() > endMs;
  };
  await Promise.all([...fleet.workers.slice(0, 2).map(load), until("the overload is over", look, WITHIN_MS)]);

  const demotions = suspectedDemotions(fleet.workers).length;
  console.log(`${demotions} demotions; ${seen.withSuspect} of ${seen.lists} lists avoided a suspected worker`);
  expect(seen.lists).toBeGreaterThanOrEqual(HOSTS * 5);
  expect(seen.withSuspect / seen.lists).toBeLessThanOrEqual(0.01);
});
