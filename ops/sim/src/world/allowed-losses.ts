/** Records what may be lost with a disk: acknowledged writes and ownership conflicts that no other member has durably. */
import { holds } from "@patina/base";
import type { Machine } from "../machine/machine.ts";
import type { World } from "./world.ts";

/** Call it before a fault destroys the machine's disk. Nothing else excuses a loss. */
export function allowLosses(world: World, machine: Machine): void {
  const { database } = machine;
  if (database === undefined) return;
  const { history, machines } = world;
  for (const { key, epoch } of database.owners.conflicts().doubtful) {
    history.lostConflicts.add(`${String(key[0])}@${epoch}`);
  }
  const others = machines.flatMap(({ database: other }) =>
    other !== database && other?.isDurable === true ? [other.holdings()] : [],
  );
  const held = database.holdings();
  for (const { ledgerId, origin, version } of history.acknowledged) {
    const isHere = origin === database.origin || holds(held.get(origin), version);
    if (isHere && !others.some((holdings) => holds(holdings.get(origin), version))) history.allowedLosses.add(ledgerId);
  }
}
