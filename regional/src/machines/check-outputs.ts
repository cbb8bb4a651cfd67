/** Adds the outputs of failing checks to a region's state. Only the routes that need `read` may call this. */
import { assessRow, type EndpointRules, failuresWithOutputs, NO_WORKER, type RegionMachines } from "@patina/endpoints";
import type { MachineAvailability } from "./machine-availability.ts";

export function withCheckOutputs(
  region: RegionMachines,
  availability: Pick<MachineAvailability, "leasesOf">,
  rules: EndpointRules,
): RegionMachines {
  const { instances, hosts, out } = region;
  if (out?.checks === undefined) return region;
  const workers = new Set(instances.map((row) => assessRow(row, hosts, out, rules).worker ?? NO_WORKER));
  const leases = [...workers].flatMap((worker) => availability.leasesOf(worker));
  const checks = { ...out.checks, ...Object.fromEntries(leases.flatMap(({ report }) => failuresWithOutputs(report))) };
  return { ...region, out: { ...out, checks } };
}
