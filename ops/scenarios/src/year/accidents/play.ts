/** Plays an accident, and lets its allowance hold until the fleet has had time to recover. */
import { Rng } from "@patina/base";
import { type Fault, playFault } from "../../runner/plan.ts";
import { DELAYS_MS } from "../delays.ts";
import type { Accident, PlannedAccident } from "../plan.ts";
import type { Scene } from "../world.ts";
import { atHost, type Prepare } from "./happening.ts";
import { clone, crash, diskLoss, freeze, fullDisk, powerLoss, registrarDown, wrongClock } from "./hosts.ts";
import { cutHost, cutRegion, dropInRegion, routerBehind } from "./network.ts";
import { oldDisk, reusedName, scaleIn } from "./replaced-hosts.ts";
import { resolverDown, routersDown, storeDamage, storeDown } from "./dependencies.ts";

const PREPARE: Readonly<Record<Accident, Prepare>> = {
  crash: atHost(crash),
  freeze: atHost(freeze),
  "disk-loss": atHost(diskLoss),
  "power-loss": atHost(powerLoss),
  "full-disk": atHost(fullDisk),
  "wrong-clock": atHost(wrongClock),
  clone: atHost(clone, "workers"),
  "scale-in": scaleIn,
  "reused-name": atHost(reusedName, "workers"),
  "old-disk": atHost(oldDisk, "workers"),
  "registrar-down": registrarDown,
  "cut-host": cutHost,
  "cut-region": cutRegion,
  "drop-all": dropInRegion({}),
  "drop-mtu": dropInRegion({ aboveBytes: 1420 }),
  "drop-tcp": dropInRegion({ protocol: "tcp" }),
  "drop-udp": dropInRegion({ protocol: "udp" }),
  "router-behind": routerBehind,
  "routers-down": routersDown,
  "resolver-down": resolverDown,
  "store-down": storeDown,
  "store-damage": storeDamage,
};

/** `meanwhile` runs once the accident has begun, or has found nothing to hit. `lastsMs` counts from its end. */
export async function playAccident(
  scene: Scene,
  planned: PlannedAccident,
  meanwhile?: () => Promise<void>,
): Promise<void> {
  let endAllowance: ((afterMs: number) => void) | undefined;
  let endHit: (() => void) | undefined;
  const prepare = (): Fault | undefined => {
    const happening = PREPARE[planned.kind](scene, new Rng(planned.seed));
    if (happening === undefined) return undefined;
    endAllowance = scene.verdicts.allow({ ...happening.allowance, ...(meanwhile && happening.duringDays) });
    endHit = scene.verdicts.hit(happening.to);
    let endOut: (() => void) | undefined;
    const begin = async (): Promise<void> => {
      await happening.begin();
      endOut = scene.hurtApps.expectOut(happening.out ?? []);
      await happening.settle?.();
      await meanwhile?.();
    };
    const end = async (): Promise<void> => {
      endOut?.();
      if (meanwhile && happening.afterDays) scene.verdicts.allow(happening.afterDays)(DELAYS_MS.recovery);
      await happening.end();
    };
    return { to: happening.to, begin, end };
  };
  await playFault(planned, prepare, scene.say);
  if (endAllowance === undefined) await meanwhile?.();
  endHit?.();
  endAllowance?.(DELAYS_MS.recovery);
}
