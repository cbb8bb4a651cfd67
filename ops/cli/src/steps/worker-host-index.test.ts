/** How messages name the hosts of one worker, and what they advise. */
import { expect, test } from "vitest";
import { hostsText, WorkerHostIndex } from "./worker-host-index.ts";

const [OLD, NEW] = ["a".repeat(32), "b".repeat(32)];
const NAMED = [
  { worker: "pool", node: OLD, api: "https://10.0.0.1:8080" },
  { worker: "pool", node: NEW, api: null },
  { worker: "single", node: "c", api: null },
];
const POOL = { worker: "pool", out: null, registrars: {} };
const pool = (state: "up" | "restarting" | "silent" | "gone") =>
  ({
    ...POOL,
    agent: "dead",
    hosts: [
      { node: OLD, state: "silent" as const },
      { node: NEW, state },
    ],
  }) satisfies Parameters<typeof hostsText>[0];

test.each([
  ["runs", pool("up"), "pool --former"],
  ["restarts", pool("restarting"), "pool --former"],
  // The successor may return, and a removal of the whole name would delete its rows too.
  ["is silent too", pool("silent"), "pool --former"],
  ["has gone", pool("gone"), "pool"],
])("the removal of a host whose successor %s", (_, worker, words) => {
  expect(new WorkerHostIndex(NAMED, [worker]).removalCommand(OLD, "iad")).toBe(
    `patina workers remove ${words} --region iad`,
  );
});

test("only the hosts of a shared name are named with node and address", () => {
  const labels = NAMED.map(({ worker, node }) => new WorkerHostIndex(NAMED).label(worker, node));
  expect(labels).toEqual(["pool (node aaaaaaaa at 10.0.0.1:8080)", "pool (node bbbbbbbb)", "single"]);
  expect([hostsText(pool("up")), hostsText(pool("gone"))]).toEqual(["aaaaaaaa silent, bbbbbbbb up", ""]);
});

test("a survivor that has restarted reports the traffic of a host whose address it does not know", () => {
  const hosts = [{ node: "c", state: "doubted" as const }];
  const index = new WorkerHostIndex(NAMED, [{ ...POOL, worker: "single", agent: "unheard", hosts }]);
  expect(index.nodeWithoutAddress("single")).toBe("c");
  expect([index.trafficOf("c"), index.trafficOf(OLD)]).toEqual(["doubted", undefined]);
});
