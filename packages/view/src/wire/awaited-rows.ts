/**
 * After a restore that keeps leased rows, each worker brings its own rows into the new generation. Writes may resume
 * while the last worker is still restarting. Neither list is right then: the old one lacks the new writes, and the
 * restored one has that worker's machines as of the checkpoint.
 */
import type { MachineRow } from "@patina/endpoints";
import type { RegionPart } from "./messages.ts";

/** Returns the `restored` state, with the leased rows and the leases of the `awaited` workers from the `old` one. */
export function withAwaitedRows(restored: RegionPart, old: RegionPart, awaited: readonly string[]): RegionPart {
  const isAwaited = (id: unknown): boolean =>
    typeof id === "string" && awaited.some((worker) => id.startsWith(`${worker}/`));
  const isAwaitedRow = ({ id }: MachineRow): boolean => isAwaited(id);
  const kept = old.machines.filter(isAwaitedRow);
  const machines = [...restored.machines.filter((row) => !isAwaitedRow(row)), ...kept];
  const registrars = [
    ...(restored.out?.registrars ?? []).filter((prefix) => !isAwaited(prefix)),
    ...(old.out?.registrars ?? []).filter(isAwaited),
  ];
  const hasExpiries = registrars.length > 0 || restored.out?.registrars !== undefined;
  return {
    ...restored,
    machines,
    ...(kept.length > 0 && restored.class !== "serving" && { class: old.class }),
    ...(hasExpiries && { out: { ...restored.out, registrars } }),
  };
}
