/**
 * Opens the operator's fleet directory, which `patina fleet init` created, for a command that works on a running fleet.
 * For example, `patina workers remove --revoke` also removes the host from that directory.
 */
import type { Fleet } from "@patina/operator";
import type { FleetDir } from "@patina/provisioning";

/**
 * Returns undefined if the directory does not exist or belongs to another fleet. Fleets are matched by their agents'
 * URLs, because staging and production often use the same names.
 */
export async function openMatchingFleetDir({ regions, global }: Fleet, dir: string): Promise<FleetDir | undefined> {
  const { apiOf, FleetDir: Directory } = await import("./provisioning.ts");
  const found = new Directory(dir);
  if (found.isNew) return undefined;
  const apis = new Set([...Object.values(regions).flat(), ...global].map(({ api }) => api));
  return found.read().machines.some((machine) => apis.has(apiOf(machine))) ? found : undefined;
}
