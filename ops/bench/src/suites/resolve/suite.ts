/**
 * Resolves apps at the real agents of the test kit's default fleet, with one region far away. Consul has the same services, and a
 * bare server shows what Node allows. Apps have three machines unless a figure names another number, and requests to Patina carry
 * a token.
 */
import { must } from "@patina/base";
import { isInstalled } from "@patina/base/testing";
import { Fleet } from "@patina/testkit";
import { startBareHttp } from "../../peers/bare-http.ts";
import { CONSUL, startConsul } from "../../peers/consul.ts";
import { Servers } from "../../peers/servers.ts";
import { type Figure, unmeasured } from "../../report.ts";
import type { SuiteOptions } from "../suite.ts";
import { accessTo, endpointsPath, FAR, FEW, follow, MANY, NEAR, startApps } from "./apps.ts";
import { farChangeFigure, frozenFigure } from "./changes.ts";
import { contendersOf, type Stage } from "./contenders.ts";
import { latencyFigures, ROUND_TRIP_MS } from "./far-app.ts";
import { rateFigures } from "./rates.ts";

const FULL = { small: 2000, large: 50, far: 500, rounds: 5, changes: 40 };
const QUICK = { small: 200, large: 5, far: 50, rounds: 1, changes: 6 };
const IN_FLIGHT = 32;
/** Short turns in many rounds see the same noise. */
const TURN_MS = { full: 1000, quick: 400 };

export async function resolveSuite(options: SuiteOptions): Promise<Figure[]> {
  const { isQuick, dir, rng } = options;
  const { rounds, changes } = isQuick ? QUICK : FULL;
  const load = { dir, inFlight: IN_FLIGHT, durationMs: isQuick ? TURN_MS.quick : TURN_MS.full };
  const servers = new Servers();
  const fleet = await Fleet.start();
  try {
    const stage = await setStage(fleet, servers, options);
    return [
      ...(await rateFigures(contendersOf(stage), load, { rounds, rng })),
      ...(stage.consul === undefined ? [unmeasured(`not measured: ${CONSUL} is absent`)] : []),
      ...(await latencyFigures(stage, load)),
      await farChangeFigure(fleet, stage, changes),
      await frozenFigure(fleet, stage),
    ];
  } finally {
    await Promise.all([servers.stop(), fleet.stop()]);
  }
}

async function setStage(fleet: Fleet, servers: Servers, { isQuick, dir }: SuiteOptions): Promise<Stage> {
  const counts = isQuick ? QUICK : FULL;
  await fleet.delay(fleet.hosts(FAR), ROUND_TRIP_MS);
  const apps = {
    small: await startApps(fleet, NEAR, counts.small, FEW),
    large: await startApps(fleet, NEAR, counts.large, MANY),
    far: await startApps(fleet, FAR, counts.far, FEW),
  };
  const consul = isInstalled(CONSUL) ? await startConsul(servers, dir, fleet.machines.running()) : undefined;
  const at = async (name: string): Promise<Stage["router"]> => {
    return { ...(await accessTo(fleet, fleet.host(name))), host: fleet.host(name) };
  };
  const [router, worker] = [await at("global-1"), await at(`${NEAR}-1`)];
  await follow(router, apps.small, FEW);
  await follow(router, apps.large, MANY);
  await follow(worker, apps.far, FEW);
  const body = await router.host.client.text(endpointsPath(must(apps.small[0], "an app")));
  return { apps, agents: fleet.hosts(), router, worker, consul, bare: await startBareHttp(servers, dir, body) };
}
