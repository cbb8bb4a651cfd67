/**
 * O: the owners of rows. A row has one owner per epoch. If two workers took it without knowing of each other, a conflict is on
 * record.
 */
import { must } from "@patina/base";
import type { World } from "../world/world.ts";

/** O1 and O2, at the end: the row shows its latest epoch, and two owners of one epoch are on record. */
export function checkOwners({ history, core }: World): string[] {
  const database = must(core[0]?.database, "a running node's store");
  if (history.forked.size > 0 || history.hasLostRows || !database.isComplete) return [];
  const holdings = database.holdings();
  const findings: string[] = [];
  for (const states of history.states("leases")) {
    const held = states.filter(({ stamp }) => (holdings.get(stamp.origin)?.head ?? 0) >= stamp.version);
    if (!history.expectedRows("leases", holdings).has(states[0]?.key ?? "")) continue; // It is deleted.
    const epoch = Math.max(0, ...held.map((state) => state.epoch));
    const latest = held.filter((state) => state.epoch === epoch);
    const owners = new Set(latest.flatMap(({ owner, text }) => (text === undefined ? [] : [owner])));
    const key = states[0]?.key ?? "";
    if (owners.size === 0) continue;
    const shown = database.ownership("leases", [key]);
    if (shown?.epoch !== epoch) findings.push(`O1: lease ${key} shows epoch ${shown?.epoch ?? "none"} of ${epoch}`);
    if (!owners.has(shown?.owner)) findings.push(`O2: lease ${key} shows an owner of no such epoch`);
    const isDoubted = core.some((machine) =>
      machine.database?.owners.conflicts().doubtful.some((row) => row.key[0] === key && row.epoch === epoch),
    );
    const wasDeleted = latest.some(({ text }) => text === undefined); // That ends the doubt.
    if (owners.size > 1 && !isDoubted && !wasDeleted && !history.lostConflicts.has(`${key}@${epoch}`))
      findings.push(`O1: lease ${key} has ${owners.size} owners in epoch ${epoch}, and no doubt`);
  }
  return findings;
}
