/** Lapses reach members that keep no stream to their host. */
import { must } from "@patina/base";
import { expect, test } from "vitest";
import { defaultAgentConfig } from "../config.ts";
import { idOf } from "../testing/model-store.ts";
import { Net } from "../testing/net.ts";

test("in a large cluster every member hears of a lapse, and forgets it after its end", () => {
  const net = new Net();
  net.config = { ...defaultAgentConfig, gossip: { ...defaultAgentConfig.gossip, directMembersMax: 4 } };
  for (let n = 1; n <= 24; n++) net.add(n);
  net.run(10_000);
  const all = [...net.hosts.values()].map(({ agent }) => agent.lapses);
  const hearing = (): number => all.filter(({ heard }) => heard.get(idOf(1)) === 0b10).length;
  const first = must(all[0], "a member");
  expect(all.filter(({ asked }) => asked.has(idOf(1))).length).toBeLessThan(23);
  for (const [leases, afterMs, count] of [
    [0b10, 4000, 23],
    [0b10, 22_000, 23],
    [0, 23_000, 0],
  ] as const) {
    first.own = { leases, isPartial: false };
    net.run(afterMs);
    expect(hearing()).toBe(count);
  }
});
