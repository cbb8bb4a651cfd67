/**
 * How fast changes spread in large clusters, where relays pass them on, and at what cost. `npm run sim -- --spread` measures
 * clusters of up to a thousand members.
 */
import { type AgentConfig, defaultAgentConfig } from "@patina/replication";
import { expect, test } from "vitest";
import { LargeCluster } from "./large-cluster.ts";
import { ROUGH_SPREAD } from "./report.ts";

test("300 members have a change within 70 ms and 2.3 copies, with one in ten dead undetected and one frame in a hundred held up", () => {
  // With fewer changes, a single missed group would decide the p99.
  const figures = new LargeCluster({ ...ROUGH_SPREAD, nodes: 300 }).run(60);
  expect(figures.missing).toBe(0);
  expect(figures.copies).toBeLessThanOrEqual(2.3);
  expect(figures.p99Ms).toBeLessThanOrEqual(70);
});

test("without reports of new versions, a change that both relays of a group lose waits for anti-entropy", () => {
  const { gossip } = defaultAgentConfig;
  const config = { ...defaultAgentConfig, gossip: { ...gossip, headsFanout: 0 } };
  const figures = new LargeCluster({ nodes: 120, deadShare: 0.3, stallProbability: 0, seed: 3 }, config).run(40);
  const told = new LargeCluster({ nodes: 120, deadShare: 0.3, stallProbability: 0, seed: 3 }).run(40);
  expect(figures.p999Ms).toBeGreaterThan(250);
  expect(told.p999Ms * 1.5).toBeLessThan(figures.p999Ms);
  expect(told.missing).toBe(0);
});

test("each member of a large cluster learns what all members hold, though most have no stream to each other", () => {
  const options = { nodes: 80, deadShare: 0, stallProbability: 0, seed: 4 };
  const withoutRotatingSync: AgentConfig = { ...defaultAgentConfig, rotatingSyncEveryMs: Infinity };
  expect(new LargeCluster(options, withoutRotatingSync).stableAfter(300_000)).toBe(0);
  expect(new LargeCluster(options).stableAfter(300_000)).toBe(options.nodes);
});

test("with few tombstones, the members of a large cluster learn it within the life of a tombstone", () => {
  const options = { nodes: 70, deadShare: 0, stallProbability: 0, seed: 4 };
  // Marks play no part here, and half an hour of them would take most of the time.
  const config: AgentConfig = { ...defaultAgentConfig, tombstoneTtlMs: 1_800_000, markEveryMs: 60_000 };
  expect(new LargeCluster(options, config).stableAfter(config.tombstoneTtlMs, false)).toBe(options.nodes);
});
