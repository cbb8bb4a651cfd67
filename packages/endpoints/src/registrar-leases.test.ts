/** When an agent tells its region about a registrar. */
import { expect, test } from "vitest";
import { LEASE_TICKS, RegistrarLeases, type RegistrarState } from "./registrar-leases.js";

const WELL = { failing: {}, problems: [] };
const running: RegistrarState = { source: "file", isLapsed: false, boot: "b1", report: JSON.stringify(WELL) };
const lapsed = { ...running, isLapsed: true };

function tick(leases: RegistrarLeases, count: number): RegistrarLeases {
  for (let n = 0; n < count; n++) leases.tick();
  return leases;
}

test("a registrar costs one write when it starts, none while it runs, and one when it falls silent", () => {
  const leases = new RegistrarLeases("b1");
  expect(leases.due([])).toEqual([]);
  leases.renew("file", WELL);
  expect(leases.due([])).toEqual([running]);
  for (let n = 0; n < 100; n++) {
    expect(tick(leases, LEASE_TICKS).due([running])).toEqual([]);
    leases.renew("file", WELL);
  }
  expect(tick(leases, LEASE_TICKS + 1).due([running])).toEqual([lapsed]);
  expect(tick(leases, 100).due([lapsed])).toEqual([]);
  leases.renew("file", WELL);
  expect(leases.due([lapsed])).toEqual([running]);
});

test("a new failure is written", () => {
  const [leases, report] = [new RegistrarLeases("b1"), { failing: { m: "503" }, problems: [] }];
  leases.renew("file", report);
  expect(leases.due([running])).toEqual([{ ...running, report: JSON.stringify(report) }]);
});

test("after a restart of the agent a running registrar has time to return, and a silent one stays silent", () => {
  expect(tick(new RegistrarLeases("b1"), LEASE_TICKS).due([running])).toEqual([]);
  expect(tick(new RegistrarLeases("b1"), LEASE_TICKS + 1).due([running])).toEqual([lapsed]);
  expect(new RegistrarLeases("b1").due([lapsed])).toEqual([]);
});

test("after a reboot a registrar is silent at once", () => {
  expect(new RegistrarLeases("b2").due([running])).toEqual([lapsed]);
});
