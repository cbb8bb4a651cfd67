/** What members save when they are busy, quiet, or know many origins. */
import { must, Ranges } from "@patina/base";
import { expect, test, vi } from "vitest";
import { defaultAgentConfig } from "../config.ts";
import { ModelDatabase, originOf } from "../testing/model-store.ts";
import { type Host, Net } from "../testing/net.ts";

function region(size: number, formerHosts = 0): { net: Net; hosts: Host[]; count: (kind: string) => number } {
  const net = new Net();
  net.config = defaultAgentConfig;
  const hosts = Array.from({ length: size }, (_, n) => {
    const database = new ModelDatabase(n + 1);
    for (let former = 0; former < formerHosts; former++) database.forget(originOf(1000 + former), Ranges.of(1, 2));
    return net.add(n + 1, database);
  });
  net.run(3000);
  net.frames.length = 0;
  return { net, hosts, count: (kind) => net.frames.filter(({ frame }) => frame.kind === kind).length };
}

function write(net: Net, writers: readonly number[], everyMs: number, count: number): void {
  for (let n = 0; n < count; n++) {
    net.put(writers[n % writers.length] ?? 1, n, `row-${n % 5}`, `${net.nowMs}`);
    net.run(everyMs);
  }
}

test.each([
  ["one writer", [1]],
  ["writers that are not busy themselves", [1, 2, 3, 4]],
])("500 changes a second from %s share transactions, and a lone one afterwards does not wait", (_, writers) => {
  const { net, hosts } = region(5);
  const { database } = must(hosts[4], "a fifth host");
  write(net, writers, 2, 300);
  const apply = vi.spyOn(database, "apply");
  write(net, writers, 2, 300);
  net.run(60);
  expect(database.applied).toHaveLength(600);
  expect(apply.mock.calls.length).toBeLessThan(300 / 7);
  net.put(1, 0, "lone", "1");
  net.run(net.frameMs);
  expect(database.rows.has("lone")).toBe(true);
});

test("200 changes a second are each applied at once", () => {
  const { net, hosts } = region(2);
  write(net, [1], 5, 300);
  net.put(1, 0, "next", "1");
  net.run(net.frameMs);
  expect(hosts[1]?.database.rows.has("next")).toBe(true);
});

test("a quiet region compares less often, and repairs a lost change as soon as before", () => {
  const { net, hosts, count } = region(2);
  net.run(20_000);
  const before = count("sum");
  net.run(30_000);
  net.frames.length = 0;
  net.run(20_000);
  expect(count("sum")).toBeLessThan(before / 3);
  net.loses = (_, { kind }) => kind === "changes" && count("changes") === 1;
  net.put(1, 0, "lost", "1");
  net.run(defaultAgentConfig.gossip.syncIntervalMaxMs + 20);
  expect(hosts[1]?.database.rows.has("lost")).toBe(true);
});

test("a member that differs from all peers in old origins reads one whole report, and then compares with each", () => {
  const { net } = region(6, 200);
  const joiner = net.add(7);
  net.run(3000);
  const toJoiner = net.frames.filter(({ to }) => to === "10.0.0.7:1");
  const whole = toJoiner.filter(({ frame }) => frame.kind === "holdings");
  expect(new Set(whole.map(({ from }) => from)).size).toBeLessThanOrEqual(2);
  expect(joiner.database.held.size).toBe(200);
  expect(new Set(joiner.events.flatMap((it) => (it.kind === "synced" ? it.peer : []))).size).toBe(6);
});
