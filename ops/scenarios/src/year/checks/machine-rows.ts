/** Every agent of a region must have exactly the rows of the machines that run there. */
import { DEFAULT_APP, type Fleet } from "@patina/testkit";
import type { Verdicts } from "./verdicts.js";

export async function auditMachines(fleet: Fleet, verdicts: Verdicts): Promise<void> {
  for (const host of fleet.workers) {
    const { rows } = await host.client.query(["SELECT id, worker, address FROM machines WHERE app = ?", [DEFAULT_APP]]);
    const held = new Set(rows.map((row) => row.join(" ")));
    for (const { id, worker, address } of fleet.machines.running(DEFAULT_APP)) {
      if (worker.cluster === host.cluster && !held.delete(`${id} ${worker.name} ${address}`))
        verdicts.fail("rows", `${host.name} lacks the machine ${id} of ${worker.name}`);
    }
    for (const row of held) verdicts.fail("rows", `${host.name} has the ended machine ${row}`);
  }
}
