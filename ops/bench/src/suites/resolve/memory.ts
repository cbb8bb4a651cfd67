/** The memory of a router that follows very many apps. One worker has them all, since copies of their rows would only cost time. */
import { Fleet } from "@patina/testkit";
import { memoryMibOf } from "../../meters/process-tree.js";
import { type Figure, figure, figureAlone } from "../../report.js";
import { accessTo, FEW, follow, NEAR, startApps } from "./apps.js";

const APPS = 100_000;
const GOAL_MIB = 300;
/** For Consul's clients and Prometheus a router holds all machines, followed or not. History and checkpoints only slow the writes. */
const SETTINGS = { consul: undefined, prometheus: undefined, history: undefined, "checkpoint.schedule": "off" };

export async function memoryFigures(): Promise<Figure[]> {
  const fleet = await Fleet.start({ hosts: { global: 1, [NEAR]: 1 }, machines: 0, settings: () => SETTINGS });
  try {
    const router = fleet.host("global-1");
    const access = await accessTo(fleet, router);
    const idleMib = memoryMibOf(router.pid);
    await follow(access, await startApps(fleet, NEAR, APPS, FEW), FEW);
    const name = `router that follows ${APPS.toLocaleString("en-US")} apps of ${FEW} machines`;
    return [
      figure({ name: "router without apps", unit: "MiB", values: [idleMib] }),
      figureAlone({ name, unit: "MiB", values: [memoryMibOf(router.pid)] }, { of: "value", atMost: GOAL_MIB }),
    ];
  } finally {
    await fleet.stop();
  }
}
