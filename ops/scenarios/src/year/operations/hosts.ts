/** Operations on hosts: they are drained, replaced and upgraded. */
import { join } from "node:path";
import { must, type Rng } from "@patina/base";
import { DEFAULT_APP, type Host, type Machine, until } from "@patina/testkit";
import { whileAway } from "../accidents/happening.ts";
import { DELAYS_MS, WITHIN_MS } from "../delays.ts";
import {
  GLOBAL,
  keepDistance,
  LARGE_APP,
  machinesOn,
  patina,
  REGIONS,
  type Scene,
  startBlank,
  whereIs,
  workersOf,
} from "../world.ts";
import { startOwnApp } from "./apps.ts";

const MACHINES_PER_WORKER = 8;

/** A new worker joins a region, and an old one leaves it for good. */
export async function autoscale(scene: Scene, rng: Rng): Promise<void> {
  const { fleet, claimed, services } = scene;
  const old = must(rng.pick(workersOf(fleet)), "a worker");
  claimed.add(old);
  const fresh = await addHost(scene, old.cluster);
  await takeOver(scene, fresh, machinesOn(fleet, [old]));
  await startOwnApp(scene, fresh);
  await takeOut(scene, [old], "workers", "drain", old.name);
  await services.kill(old);
  await scene.calm(); // A disk that is thrown away behind a cut takes its last writes along.
  await removeHost(scene, old);
}

/** A new worker starts its services, and machines in place of these. */
export async function takeOver({ fleet, services }: Scene, fresh: Host, former: readonly Machine[]): Promise<void> {
  await services.add(fresh);
  await fleet.machines.spread(DEFAULT_APP, MACHINES_PER_WORKER, [fresh]);
  await fleet.machines.spread(LARGE_APP, former.filter(({ app }) => app === LARGE_APP).length, [fresh]);
}

/** A worker is drained, rebooted and resumed. */
export async function drain(scene: Scene, rng: Rng): Promise<void> {
  const { fleet, claimed, services, verdicts } = scene;
  const host = must(rng.pick(workersOf(fleet)), "a worker");
  claimed.add(host);
  const machines = await takeOut(scene, [host], "workers", "drain", host.name);
  const end = verdicts.allow(whileAway(host));
  await services.kill(host);
  await host.restart();
  await services.start(host);
  await putBack(scene, machines, "workers", "resume", host.name);
  end(DELAYS_MS.change);
}

export async function drainRegion(scene: Scene, rng: Rng): Promise<void> {
  const region = must(rng.pick(REGIONS), "a region");
  const hosts = scene.fleet.hosts(region);
  for (const host of hosts) scene.claimed.add(host);
  // Some workers' own apps run nowhere else.
  const machines = await takeOut(scene, hosts, "region", "drain", "--region", region, "--force");
  await putBack(scene, machines, "region", "resume", "--region", region);
}

/** In the end no host runs that any worker's configuration names as a router. */
export async function replaceRouters(scene: Scene): Promise<void> {
  const { fleet, claimed, proxy } = scene;
  const routers = fleet.hosts(GLOBAL);
  for (const old of routers) claimed.add(old);
  for (const old of routers) {
    const fresh = await addHost(scene, GLOBAL);
    // The guide waits a minute for this.
    for (const worker of fleet.workers)
      await until(`${worker.name} knows ${fresh.name}`, async () => knows(worker, fresh), WITHIN_MS);
    await removeHost(scene, old);
    await proxy?.reload();
  }
}

/** All hosts run the last release, and go to today's release one after the other, in any order. */
export async function upgrade(scene: Scene, rng: Rng): Promise<void> {
  const { fleet, claimed, verdicts } = scene;
  for (const host of rng.shuffle(fleet.hosts())) {
    if (claimed.has(host)) await scene.calm();
    claimed.add(host);
    const end = verdicts.allow(whileAway(host));
    scene.say(`${host.name} restarts as today's release`);
    await startBlank(scene, [host], async () => host.upgrade());
    end(DELAYS_MS.change);
    claimed.delete(host);
  }
  fleet.upgradeCommand();
}

export async function addHost(scene: Scene, cluster: string): Promise<Host> {
  const { fleet, claimed, say } = scene;
  const host = await fleet.install(cluster);
  claimed.add(host);
  await keepDistance(fleet);
  await startBlank(scene, [host], async () => host.start());
  say(`${host.name} has joined`);
  return host;
}

/** Its certificate must stay out from then on. */
async function removeHost(scene: Scene, host: Host): Promise<void> {
  const { fleet, credentials } = scene;
  const credential = credentials.certificate(`host ${host.name}`, host.cluster, join(host.tlsDir, "member"));
  await credentials.untilAccepted(credential);
  await fleet.discard(host);
  await patina(scene, "workers", "remove", host.name, "--revoke", ...whereIs(host.cluster));
  credentials.expectRefused(credential);
}

/** The machines leave the lists while the command runs, and end when it has returned. */
async function takeOut(scene: Scene, hosts: readonly Host[], ...command: readonly string[]): Promise<Machine[]> {
  const { fleet, verdicts } = scene;
  const machines = machinesOn(fleet, hosts);
  const end = verdicts.allow({ drained: machines });
  await patina(scene, ...command, "--wait");
  fleet.machines.die(machines);
  end(0);
  return machines;
}

async function putBack(scene: Scene, machines: readonly Machine[], ...command: readonly string[]): Promise<void> {
  const { fleet, verdicts } = scene;
  const end = verdicts.allow({ drained: machines });
  fleet.machines.revive(machines);
  await patina(scene, ...command);
  fleet.machines.revive(machines); // The lag counts from here.
  end(0);
}

async function knows({ client }: Host, router: Host): Promise<boolean> {
  const known = await client.request<{ global: string[] }>("/v1/fleet").catch(() => undefined);
  return known?.global.includes(router.api) === true;
}
