/** Tells which machines the routers have no reason to leave out. The checks of traffic and of hurt apps build on that. */
import type { Fleet, Machine } from "@patina/testkit";
import { GLOBAL } from "../world.ts";
import { excusesEndpoint, type Verdicts, type WrongEndpoint } from "./verdicts.ts";

/** The machines of an app that have run ever since this time, and that no drain or accident may have hidden meanwhile. */
export function sureMachines(
  { fleet, verdicts }: { readonly fleet: Fleet; readonly verdicts: Verdicts },
  { app, through }: { readonly app: string; readonly through: WrongEndpoint["through"] },
  sinceMs: number,
): Machine[] {
  const allowances = verdicts.allowancesAt(sinceMs);
  const routers = fleet.hosts(GLOBAL);
  return fleet.machines.lives(app).flatMap(({ machine, registeredMs, endedMs }) => {
    if (registeredMs >= sinceMs || endedMs !== Infinity) return [];
    const missing = { through, kind: "missing", machine, changedMs: registeredMs, isAdmitted: false } as const;
    const mayBeHidden = allowances.some(
      (it) => it.drained?.includes(machine) === true || routers.some((at) => excusesEndpoint(it, { ...missing, at })),
    );
    return mayBeHidden ? [] : machine;
  });
}
