/**
 * The memory of a router that is asked for very many names that no app has, and then follows very many apps. One worker has them all,
 * since copies of their rows would only cost time.
 */
import { isInstalled } from "@patina/base/testing";
import { DNS_DOMAIN, Fleet, type Host } from "@patina/testkit";
import { DNSPERF, loadDns } from "../../load/generators.ts";
import { memoryMibOf } from "../../meters/process-tree.ts";
import { type Figure, figure, figureAlone, unmeasured } from "../../report.ts";
import type { SuiteOptions } from "../suite.ts";
import { accessTo, FEW, follow, NEAR, startApps } from "./apps.ts";

const FULL = { apps: 100_000, names: 1_000_000 };
const QUICK = { apps: 2000, names: 20_000 };
const GOAL_MIB = 300;
/** Memory is read after each of so many parts of the names, which shows whether it still grows. */
const PARTS = 4;
const NAMES_LOAD = { inFlight: 64, durationMs: 300_000 };
/** For Consul's clients and Prometheus a router holds all machines, followed or not. History and checkpoints only slow the writes. */
const SETTINGS = { consul: undefined, prometheus: undefined, history: undefined, "checkpoint.schedule": "off" };

export async function viewMemorySuite({ isQuick, dir }: SuiteOptions): Promise<Figure[]> {
  const { apps, names } = isQuick ? QUICK : FULL;
  const fleet = await Fleet.start({ hosts: { global: 1, [NEAR]: 1 }, machines: 0, settings: () => SETTINGS });
  try {
    const router = fleet.host("global-1");
    const idle = figure({ name: "router without apps", unit: "MiB", values: [memoryMibOf(router.pid)] });
    const ofNames = await unknownNamesFigures(router, names, dir);
    await router.restart();
    await follow(await accessTo(fleet, router), await startApps(fleet, NEAR, apps, FEW), FEW);
    const name = `router that follows ${apps.toLocaleString("en-US")} apps of ${FEW} machines`;
    const following = { name, unit: "MiB", values: [memoryMibOf(router.pid)] };
    return [idle, ...ofNames, figureAlone(following, { of: "value", atMost: GOAL_MIB })];
  } finally {
    await fleet.stop();
  }
}

async function unknownNamesFigures(router: Host, names: number, dir: string): Promise<Figure[]> {
  if (!isInstalled(DNSPERF)) return [unmeasured(`not measured: ${DNSPERF} is absent`)];
  const figures: Figure[] = [];
  let asked = 0;
  for (let part = 0; part < PARTS; part++) {
    const questions = Array.from({ length: names / PARTS }, (_, n) => `nobody-${part}-${n}.${DNS_DOMAIN} A`);
    const { answers, failures } = await loadDns(
      { address: router.dns, questions, isOnce: true },
      { ...NAMES_LOAD, dir },
    );
    asked += answers + failures;
    const name = `router after questions for ${asked.toLocaleString("en-US")} unknown names`;
    figures.push(figure({ name, unit: "MiB", values: [memoryMibOf(router.pid)] }));
  }
  return figures;
}
