/** Records what may be lost with a disk: acknowledged writes and ownership conflicts that no other member has durably. */
import { holds } from "@patina/base";
import type { Machine } from "../machine/machine.js";
import type { World } from "./world.js";

/** Call it before a fault destroys the machine's disk. Nothing else excuses a loss. */
export function allowLosses(world: World, machine: Machine): void {
  const { store } = machine;
  if (store === undefined) return;
  const { history, machines } = world;
  for (const { key, epoch } of store.owners.conflicts().doubtful) {
    history.lostConflicts.add(`${String(key[0])}@${epoch}`);
  }
  const others = machines.flatMap(({ store: other }) =>
    other !== store && other?.isDurable === true ? [other.holdings()] : [],
  );
  const held = store.holdings();
  for (const { ledgerId, origin, version } of history.acknowledged) {
    const isHere = origin === store.origin || holds(held.get(origin), version);
    if (isHere && !others.some((holdings) => holds(holdings.get(origin), version))) history.allowedLosses.add(ledgerId);
  }
}
