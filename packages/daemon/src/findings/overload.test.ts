/** A real agent whose timers are late says so. */
import { defaultAgentConfig } from "@patina/replication";
import { afterEach, expect, test, vi } from "vitest";
import { Region } from "../testing/region.ts";
import { watchFindings } from "./agent-findings.ts";

let region: Region;
afterEach(async () => region.close());

test("an overload that lasts is a finding, and a short one is none", async () => {
  // A timer of a second may fire early every time. No real timer fires within a microsecond.
  const alwaysLate = { reconnectIntervalMs: 0.001, overloadFromMembers: 1, overloadStepMs: 0.0001 };
  const membership = { ...defaultAgentConfig.membership, ...alwaysLate };
  region = await Region.of(1, { ...defaultAgentConfig, membership });
  const { driver } = await region.start(0);
  const log = { warn: () => undefined, info: () => undefined };
  const faults = watchFindings({ gossip: { address: region.addressOf(0) }, api: {} }, driver, undefined, log);
  faults.close(); // The test counts the seconds.
  await vi.waitFor(() => expect(driver.slowdown).toBeGreaterThan(1), { timeout: 30_000 });
  for (let second = 1; second <= 30; second++) faults.checkAll();
  expect([...faults.found.keys()]).toEqual([]);
  faults.checkAll();
  expect(faults.found.get("overloaded-host")).toContain(`up to ${driver.slowdown} times as long`);
});
