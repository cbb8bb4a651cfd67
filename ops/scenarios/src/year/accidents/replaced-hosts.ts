/** Accidents after which a host is not what it was: it is gone, another one has its name, or its disk has gone back in time. */
import { cpSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { Rng } from "@patina/base";
import { monotonicMs } from "@patina/system";
import { type Host, until } from "@patina/testkit";
import { DELAYS_MS, WITHIN_MS } from "../delays.ts";
import { ownAppOf, startOwnApp } from "../operations/apps.ts";
import { addHost, takeOver } from "../operations/hosts.ts";
import { machinesOn, patina, REGIONS, type Scene, startBlank } from "../world.ts";
import { type AtHost, type Happening, whileAway } from "./happening.ts";

/** All hosts of the proxy's region but one are terminated, with no drain or removal. Days later an operator removes and replaces them. */
export function scaleIn(scene: Scene, rng: Rng): Happening {
  const { fleet, services, verdicts, ledger } = scene;
  const [region] = REGIONS;
  const hosts = rng.shuffle(fleet.hosts(region)).slice(1);
  const machines = machinesOn(fleet, hosts);
  const begin = async (): Promise<void> => {
    // The survivor is in a minority, so it hides the others only once the routers have missed them too.
    verdicts.allow({ endpoints: ({ machine }) => hosts.includes(machine.worker) })(DELAYS_MS.stall);
    verdicts.allow({ requests: true })(DELAYS_MS.death);
    const sinceMs = monotonicMs() - DELAYS_MS.replication;
    await Promise.all(hosts.flatMap((host) => [fleet.discard(host, "kill"), services.kill(host)]));
    ledger.mayLose((host) => hosts.includes(host), sinceMs);
  };
  const end = async (): Promise<void> => {
    for (const { name } of hosts) await patina(scene, "workers", "remove", name, "--revoke", "--region", region);
    for (const old of hosts) {
      const fresh = await addHost(scene, region);
      await takeOver(
        scene,
        fresh,
        machines.filter(({ worker }) => worker === old),
      );
      await startOwnApp(scene, fresh);
    }
  };
  const to = hosts.map(({ name }) => name).join(" and ");
  const settle = async (): Promise<void> => delay(DELAYS_MS.stall);
  return { to, allowance: { spills: region, isNoticedLate: true }, out: machines, begin, settle, end };
}

/** A host dies, and one with an empty disk and a new certificate takes its name. The region has to remove the former host's rows by itself. */
export function reusedName(scene: Scene, host: Host): AtHost {
  const { fleet, services, verdicts, ledger } = scene;
  const machines = machinesOn(fleet, [host]);
  const endAway = verdicts.allow(whileAway(host));
  const begin = async (): Promise<void> => {
    verdicts.allow({ endpoints: ({ machine }) => machines.includes(machine), requests: true })(DELAYS_MS.death);
    const sinceMs = monotonicMs() - DELAYS_MS.replication;
    await Promise.all([fleet.powerOff(host), services.kill(host)]);
    ledger.mayLose((each) => each === host, sinceMs);
  };
  const settle = async (): Promise<void> => {
    await fleet.reimage(host);
    await startBlank(scene, [host], async () => host.start());
    endAway(DELAYS_MS.change);
    await takeOver(scene, host, machines);
  };
  const end = async (): Promise<void> => {
    // After a jump of the clocks, the region has to miss the former host for half a minute again.
    const sql = "SELECT 1 FROM machines WHERE app = ?";
    const isDropped = async (): Promise<boolean> =>
      (await host.client.query([sql, [ownAppOf(host)]])).rows.length === 0;
    await until(`the region drops the rows of the former ${host.name}`, isDropped, WITHIN_MS);
    await startOwnApp(scene, host);
  };
  return { allowance: {}, out: machines, begin, settle, end };
}

/** A worker's disk is copied. The worker goes on writing for days, and then returns with the copy. */
export function oldDisk(scene: Scene, host: Host): AtHost {
  const { claimed, verdicts, ledger } = scene;
  const copy = join(host.dir, "old-disk");
  const away = whileAway(host); // It will lack all changes from now on.
  const begin = (): void => {
    host.freeze();
    cpSync(host.disk, copy, { recursive: true, filter: (path) => !statSync(path).isSocket() });
    host.thaw();
    claimed.delete(host);
  };
  const end = async (): Promise<void> => {
    const endAway = verdicts.allow(away);
    const sinceMs = monotonicMs() - DELAYS_MS.replication;
    await host.loseDisk();
    ledger.mayLose((each) => each === host, sinceMs);
    cpSync(copy, host.disk, { recursive: true });
    await startBlank(scene, [host], async () => host.start());
    endAway(DELAYS_MS.recovery);
  };
  return { allowance: {}, begin, end };
}
