/** Every agent of a region must have exactly the rows of the machines that run there. */
import { DEFAULT_APP, type Fleet } from "@patina/testkit";
import { LARGE_APP } from "../world.ts";
import type { Verdicts } from "./verdicts.ts";

const APPS = [DEFAULT_APP, LARGE_APP];

export async function auditMachines(fleet: Fleet, verdicts: Verdicts): Promise<void> {
  for (const host of fleet.workers) {
    const { rows } = await host.client.query(["SELECT id, worker, address FROM machines WHERE app IN (?, ?)", APPS]);
    const held = new Set(rows.map((row) => row.join(" ")));
    for (const { id, worker, address } of APPS.flatMap((app) => fleet.machines.running(app))) {
      if (worker.cluster === host.cluster && !held.delete(`${id} ${worker.name} ${address}`))
        verdicts.fail("rows", `${host.name} lacks the machine ${id} of ${worker.name}`);
    }
    for (const row of held) verdicts.fail("rows", `${host.name} has the ended machine ${row}`);
  }
}
