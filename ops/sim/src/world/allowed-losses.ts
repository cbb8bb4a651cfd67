/** Records what may be lost with a disk: acknowledged writes and ownership conflicts that no other member has durably. */
import { holds } from "@patina/base";
import type { Machine } from "../machine/machine.js";
import type { World } from "./world.js";

/**
 * Must be called before the machine loses its data. Writes that another member holds durably must not be lost. When members are
 * evicted one after the other, writes that most of them held must not be lost either: only a minority is evicted, and gets
 * these writes back from the others.
 */
export function allowLosses(world: World, machine: Machine, isGivenUp = false): void {
  const { store } = machine;
  if (store === undefined) return;
  const { history, machines, plan } = world;
  for (const { key, epoch } of store.owners.conflicts().doubtful) {
    history.lostConflicts.add(`${String(key[0])}@${epoch}`);
  }
  const copies = machines.flatMap(({ store: other }) => {
    if (other?.isDurable !== true) return [];
    return [{ holdings: other.holdings(), isKeeper: other !== store && !other.members.isSelfEvicted }];
  });
  const held = store.holdings();
  for (const { ledgerId, origin, version } of history.acknowledged) {
    const there = copies.filter(({ holdings }) => holds(holdings.get(origin), version));
    if (isGivenUp && there.length > plan.nodes / 2) history.heldByMost.add(ledgerId);
    const isHere = origin === store.origin || holds(held.get(origin), version);
    const isLast = isHere && !there.some((copy) => copy.isKeeper);
    if (isLast && !(isGivenUp && history.heldByMost.has(ledgerId))) history.allowedLosses.add(ledgerId);
  }
}
