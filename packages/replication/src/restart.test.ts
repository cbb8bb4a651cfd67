/** When a restarted member counts as caught up. */
import { must } from "@patina/base";
import { beforeEach, expect, test } from "vitest";
import { defaultAgentConfig } from "./config.ts";
import { idOf, ModelDatabase } from "./testing/model-store.ts";
import { type Host, Net } from "./testing/net.ts";

const { aloneAfterMs } = defaultAgentConfig;
let net: Net;
let first: Host;
let second: Host;

beforeEach(() => {
  net = new Net();
  net.config = defaultAgentConfig;
  first = net.add(1, new ModelDatabase(1, { isEnlisting: true }));
  second = net.add(2, new ModelDatabase(2, { isEnlisting: true }));
  net.run(20_000);
});

function restart(n: number, { database }: Host): Host["agent"] {
  net.remove(n);
  net.run(20_000); // The timers of the old process expire meanwhile.
  return net.add(n, database, undefined, { boot: 2 }).agent;
}

test.each([
  ["is only behind", [2], true],
  ["is behind, but also has a write that is missing here", [1, 2], false],
])("the timer ends the wait only if no peer is ahead: the peer %s", (_, writers, isReady) => {
  net.loses = (_from, { kind }) => kind === "changes";
  for (const n of writers) net.put(n, 1, `k${n}`, "v");
  net.run(1000);
  const agent = restart(2, second);
  net.run(aloneAfterMs - 1000);
  expect(agent.hasSynced).toBe(false);
  net.run(2000);
  expect(agent.hasSynced).toBe(isReady);
});

test("a member without seeds waits for the members that it knows, but only until the timer", () => {
  net.remove(2);
  const agent = restart(1, first);
  net.run(aloneAfterMs - 1000);
  expect(agent.hasSynced).toBe(false);
  net.run(2000);
  expect(agent.hasSynced).toBe(true);
});

test("a member without seeds is ready at once if its peers were removed", () => {
  net.remove(2);
  const rows = [must(first.database.members.eviction(idOf(2)), "an eviction")];
  net.give("10.0.0.1:1", { kind: "write", writes: [{ ticket: 1, write: { kind: "rows", rows } }] });
  net.run(1000);
  expect(restart(1, first).hasSynced).toBe(true);
});
