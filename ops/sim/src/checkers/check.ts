/**
 * The invariants by letter. Cheap ones are checked during the faults, at every event or now and then; the others once the core
 * is healed and quiet.
 *
 *   M  members     members.ts     M1 M2 M5 M7 always, M3 M4 M6 at the end
 *   B  broadcast   bounds.ts      B2 always; B1 at every apply, by the witness
 *   C  data        data.ts        C2 C3 C5 always, C1 C4 at the end; C6 C7 at every commit and join
 *   O  owners      owners.ts      at the end
 *   H  clocks      history.ts     H1 at every commit and apply
 *   S  strangers   intruders.ts   S1 at every connection
 */
import type { World } from "../world/world.ts";
import { checkBounds } from "./bounds.ts";
import { checkConverged, checkDigests, checkHoldings, checkRows } from "./data.ts";
import { checkEnlisted, checkFalseDeaths, checkMember, checkMembers } from "../world/members.ts";
import { checkOwners } from "./owners.ts";

/** Checks one running node in turn, and the digests of all. Problems are recorded in the history. */
export function checkNow(world: World, turn: number): void {
  const up = world.machines.filter(({ isUp }) => isUp);
  const machine = up[turn % Math.max(1, up.length)];
  if (machine === undefined) return;
  checkMember(world, machine);
  checkBounds(world, machine);
  checkHoldings(world, machine);
  checkRows(world, machine);
  checkDigests(world);
}

/** Checks a healed and quiet cluster. Every node of the core must be up. */
export function checkQuiet(world: World): string[] {
  const down = world.core.filter(({ isUp }) => !isUp);
  if (down.length > 0) return [`M3: node ${down[0]?.index ?? ""} is down`];
  const members = checkMembers(world);
  if (members.length > 0) return members; // The other rules would only repeat these problems.
  const data = checkConverged(world);
  if (data.length > 0) return data;
  return [...checkOwners(world), ...checkEnlisted(world), ...checkFalseDeaths(world)];
}
