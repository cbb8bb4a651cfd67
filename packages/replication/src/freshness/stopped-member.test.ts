/** What a clean stop means for the other replica in a cluster of two. */
import { must } from "@patina/base";
import { beforeEach, expect, test } from "vitest";
import { defaultAgentConfig } from "../config.ts";
import { idOf, ModelDatabase } from "../testing/model-store.ts";
import { type Host, Net } from "../testing/net.ts";
import { FRESH } from "./verdict.ts";

let net: Net;
let survivor: Host;
let peer: Host;

beforeEach(() => {
  net = new Net();
  net.config = defaultAgentConfig;
  survivor = net.add(1, new ModelDatabase(1, { isEnlisting: true }));
  peer = net.add(2, new ModelDatabase(2, { isEnlisting: true }));
  net.run(10_000);
});

function writeAndStop(fate: "lost" | "delivered"): void {
  net.loses = (_from, { kind }) => fate === "lost" && kind === "changes";
  net.put(2, 1, "k", "v");
  net.run(5000);
  net.give("10.0.0.2:1", { kind: "leave" });
  net.run(100);
  net.remove(2);
  net.loses = () => false;
  net.run(60_000);
}

test("a replica that has the member's writes stays current", () => {
  writeAndStop("delivered");
  expect(survivor.agent.freshness).toEqual(FRESH);
});

test("a replica that lacks announced writes stays stale until the member returns with them", () => {
  const wroteMs = net.nowMs;
  writeAndStop("lost");
  expect(survivor.database.members.departure(idOf(2))?.how).toBe("left");
  expect(survivor.agent.freshness.staleSinceMs).toBeLessThanOrEqual(wroteMs);
  expect(survivor.agent.freshness).toMatchObject({ stalled: [idOf(2)], isStuck: false });
  net.add(2, peer.database, undefined, { boot: 2 });
  net.run(10_000);
  expect(survivor.agent.freshness).toEqual(FRESH);
});

test("removing the member ends the wait", () => {
  writeAndStop("lost");
  const rows = [must(survivor.database.members.eviction(idOf(2)), "an eviction")];
  net.give("10.0.0.1:1", { kind: "write", writes: [{ ticket: 1, write: { kind: "rows", rows } }] });
  net.run(2000);
  expect(survivor.agent.freshness).toEqual(FRESH);
});

test("a third member that is recorded as dead does not count again when the second stops", () => {
  net.add(3, new ModelDatabase(3, { isEnlisting: true }));
  net.run(10_000);
  net.remove(3);
  net.run(120_000);
  expect(survivor.database.members.departure(idOf(3))?.how).toBe("dead");
  writeAndStop("delivered");
  expect(survivor.agent.freshness).toEqual(FRESH);
});
