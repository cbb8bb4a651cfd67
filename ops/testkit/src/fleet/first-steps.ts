/** The two fleets of ops/guide/first-steps.md, as options for `Fleet.start`. */
import type { Fleet } from "./fleet.ts";
import type { FleetOptions } from "./options.ts";

/** The standalone region `iad`, whose three workers serve DNS and run registrars. */
export const THREE_HOSTS = {
  hosts: { iad: 3 },
  machines: 0,
  initFlags: ["--standalone", "--dns", "8600", "--register", "--services /etc/patina/services"],
} as const satisfies FleetOptions;

/** The same fleet after it has gained the host `fra-1`, and a router on each of its four hosts. */
export const TWO_REGIONS = { ...THREE_HOSTS, grow: addRoutersAndRegion } as const satisfies FleetOptions;

/** `setStore` runs where an operator can give a new cluster another store. */
async function addRoutersAndRegion(fleet: Fleet, setStore?: (cluster: string) => Promise<unknown>): Promise<void> {
  const { release } = fleet;
  await setStore?.("global");
  for (const worker of fleet.workers) await fleet.add("global", { on: worker, release });
  await fleet.renew();
  await fleet.addRegion("fra");
  await setStore?.("fra");
  const worker = await fleet.add("fra", { release });
  await fleet.add("global", { on: worker, release });
}
