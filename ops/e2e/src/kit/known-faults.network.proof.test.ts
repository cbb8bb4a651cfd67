/**
 * Faults that Patina still has, on the real network. Each test states the right outcome, and is expected to fail. The fault is played
 * before the test, so that an error of the kit cannot pass for it.
 */
import { Fleet, needsRealNetwork, Observer, type Report, succeeds, until } from "@patina/testkit";
import { beforeAll, describe, expect, test } from "vitest";

const KNOWN_FAULT = { fails: true };
const SHOWS_WITHIN_MS = 30_000;

async function playOn<T>(hosts: Record<string, number>, play: (fleet: Fleet) => Promise<T>): Promise<T> {
  return Fleet.with({ network: "real", hosts, machines: 0 }, play);
}

/** Ends early once the report shows the fault. */
async function reportOf(observer: Observer, shows: (report: Report) => boolean): Promise<Report> {
  await succeeds(until("the fault shows", () => shows(observer.report()), SHOWS_WITHIN_MS));
  return observer.stop();
}

describe("a tunnel with a wrong MTU between two zones", needsRealNetwork(), () => {
  let report: Report;
  beforeAll(async () => {
    report = await playOn({ global: 1, iad: 4 }, async (fleet) => {
      const zones = [fleet.hosts("iad").slice(0, 2), fleet.hosts("iad").slice(2)] as const;
      const observer = await Observer.start(fleet, {
        apps: ["zone-0", "zone-1"],
        interfaces: ["endpoints"],
        lagMs: 5000,
      });
      fleet.drop(zones[0], { to: zones[1], aboveBytes: 1420 });
      for (const [n, zone] of zones.entries()) await fleet.machines.spread(`zone-${n}`, 120, zone);
      return reportOf(observer, ({ falseAges, falseAbsences }) => Math.min(falseAges, falseAbsences) > 20);
    });
  });

  test("makes no age false", KNOWN_FAULT, () => expect(report.falseAges).toBe(0));
  test("makes no running app absent", KNOWN_FAULT, () => expect(report.falseAbsences).toBe(0));
});
