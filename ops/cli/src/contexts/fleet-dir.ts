/** Finds the directory of `patina fleet init` for a command that works on a running fleet. */
import type { Fleet } from "@patina/operator";
import type { FleetDir } from "@patina/provisioning";

/** Undefined if there is none, or if it is another fleet's: staging and production often have the same names. */
export async function directoryOf({ regions, global }: Fleet, dir: string): Promise<FleetDir | undefined> {
  const { apiOf, FleetDir: Directory } = await import("@patina/provisioning"); // Large, and most commands do without it.
  const found = new Directory(dir);
  if (found.isNew) return undefined;
  const apis = new Set([...Object.values(regions).flat(), ...global].map(({ api }) => api));
  return found.read().machines.some((machine) => apis.has(apiOf(machine))) ? found : undefined;
}
