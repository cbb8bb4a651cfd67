/** When an agent tells its region about a registrar. */
import { expect, test } from "vitest";
import { couldCoverPods, LEASE_TICKS, type RegistrarState } from "./leases.ts";
import { GATHER_TICKS, isAmongLapses, RegistrarLeases, UnwrittenLapses } from "./registrar-leases.ts";

const WELL = { failing: {}, problems: [] };
const running: RegistrarState = { source: "file", isLapsed: false, boot: "b1", report: JSON.stringify(WELL) };
const lapsed = { ...running, isLapsed: true };

function tick(leases: RegistrarLeases, count: number): RegistrarLeases {
  for (let n = 0; n < count; n++) leases.tick();
  return leases;
}

test("a registrar costs one write when it starts, none while it runs, and one when it falls silent", () => {
  const leases = new RegistrarLeases("b1");
  expect(leases.statesToWrite([])).toEqual([]);
  leases.renew("file", WELL);
  expect(leases.statesToWrite([])).toEqual([running]);
  for (let n = 0; n < 100; n++) {
    expect(tick(leases, LEASE_TICKS).statesToWrite([running])).toEqual([]);
    leases.renew("file", WELL);
  }
  expect(tick(leases, LEASE_TICKS + 1).statesToWrite([running])).toEqual([lapsed]);
  expect(tick(leases, 100).statesToWrite([lapsed])).toEqual([]);
  leases.renew("file", WELL);
  expect(leases.statesToWrite([lapsed])).toEqual([running]);
});

test("a new failure is written", () => {
  const [leases, report] = [new RegistrarLeases("b1"), { failing: { m: "503" }, problems: [] }];
  leases.renew("file", report);
  expect(leases.statesToWrite([running])).toEqual([{ ...running, report: JSON.stringify(report) }]);
});

test("after a restart of the agent a running registrar has time to return, and a silent one stays silent", () => {
  expect(tick(new RegistrarLeases("b1"), LEASE_TICKS).statesToWrite([running])).toEqual([]);
  expect(tick(new RegistrarLeases("b1"), LEASE_TICKS + 1).statesToWrite([running])).toEqual([lapsed]);
  expect(new RegistrarLeases("b1").statesToWrite([lapsed])).toEqual([]);
});

test("a reboot expires each lease before that is written, until the lease is renewed", () => {
  const stored = ["file", "one", "other"].map((source) => ({ ...running, source }));
  const leases = new RegistrarLeases("b2", stored);
  leases.renew("other", WELL);
  expect(stored.map(({ source }) => isAmongLapses(source, leases.lostInReboot(stored)))).toEqual([true, true, false]);
  expect([leases.lostInReboot([lapsed]), new RegistrarLeases("b1").lostInReboot(stored)]).toEqual([[], []]);
});

test("after a reboot a registrar is silent at once", () => {
  expect(new RegistrarLeases("b2").statesToWrite([running])).toEqual([lapsed]);
});

test("a lapse on a full disk is told, and written only if it outlasts the disk's return by a lease's time", () => {
  const leases = new RegistrarLeases("b1");
  expect(leases.unwrittenLapseMask([running])).toEqual({ leases: 0, isPartial: true });
  for (let n = 0; n <= LEASE_TICKS; n++) leases.tick(true);
  expect(tick(leases, LEASE_TICKS).statesToWrite([running])).toEqual([]);
  expect(leases.unwrittenLapseMask([running])).toEqual({ leases: 0b10, isPartial: false });
  expect(tick(leases, 1).statesToWrite([running])).toEqual([lapsed]);
  expect(leases.unwrittenLapseMask([lapsed])).toEqual({ leases: 0, isPartial: false });
});

test("an unwritten lapse counts for its own sources after a moment, unless more than half of the hosts report one", () => {
  const [lapses, hosts] = [new UnwrittenLapses(), new Set(["a", "b"])];
  const countedIn = (ticks: number, reports: Record<string, number>): unknown[] =>
    Array.from({ length: ticks }, () => [...lapses.tick(new Map(Object.entries(reports)), hosts)]).flat();
  const once = [["a", ["docker", "consul"]]];
  expect(countedIn(GATHER_TICKS + 1, { a: 0b101 })).toEqual(once);
  expect(countedIn(100, { a: 0b101, b: 1 })).toEqual([]);
  expect(countedIn(LEASE_TICKS, { a: 0b101 })).toEqual(once);
});

const [a, b] = [
  { ...running, source: "a" },
  { ...running, source: "b" },
];

test("on a full disk, the lapse of schedulers is told only when none of them is left", () => {
  const leases = new RegistrarLeases("b1");
  for (let n = 0; n <= LEASE_TICKS; n++) leases.tick(true);
  expect(leases.unwrittenLapseMask([a, b]).leases).toBe(0b1000);
  leases.renew("b", WELL);
  expect(leases.unwrittenLapseMask([a, b]).leases).toBe(0);
  // It is still told while it is being written.
  expect(tick(leases, LEASE_TICKS + 1).statesToWrite([a, b])).toHaveLength(2);
  expect(leases.unwrittenLapseMask([a, b]).leases).toBe(0b1000);
});

test("a scheduler's lapse that the disk takes is not told", () => {
  expect(tick(new RegistrarLeases("b1"), LEASE_TICKS + 1).unwrittenLapseMask([a]).leases).toBe(0);
});

test("the bit of the schedulers concerns no registrar, and the reverse", () => {
  const lapsedBy = (bits: number): string[] => {
    const lapses = new UnwrittenLapses();
    const ticks = Array.from({ length: GATHER_TICKS + 1 }, () =>
      lapses.tick(new Map([["n", bits]]), new Set(["n", "m"])),
    );
    return ["docker", "file", "consul", "a"].filter((source) => isAmongLapses(source, ticks.at(-1)?.get("n") ?? []));
  };
  expect([lapsedBy(0b1000), lapsedBy(0b0111)]).toEqual([["a"], ["docker", "file", "consul"]]);
});

test("a scheduler's lease that the region has dropped returns as expired, unless it was released", () => {
  const leases = new RegistrarLeases("b2", [a]);
  expect(leases.statesToWrite([])).toMatchObject([{ source: "a", isLapsed: true }]);
  leases.forget("a");
  expect(leases.statesToWrite([])).toEqual([]);
});

test("only the leases of a worker named like the ids of pods could cover pods", () => {
  expect(["k8s", "k8s/prod", "k8s-1", "iad-1"].filter(couldCoverPods)).toEqual(["k8s", "k8s/prod"]);
});
