/**
 * The second run of `patina region split`. Some workers have left the region `from` and joined the region `to`, but the
 * rows of their machines are still in `from`. This run finds those workers, and moves their rows. In `from`, it
 * then revokes and evicts each worker whose transfer was announced. After an interruption, a rerun does the rest.
 */
import type { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import { findRegionAgent } from "@patina/operator";
import { pc } from "../colours.js";
import { openMatchingFleetDir } from "../contexts/fleet-dir.js";
import { confirmUnlessDryRun } from "../operations/destructive.js";
import { CommandAuditEvent } from "../operations/operation.js";
import { counted, note, print } from "../output.js";
import { ignoreUnknownMember } from "./find-worker.js";
import { arrivedWorkers } from "./region-split-arrivals.js";
import type { Split } from "./region-split-prepare.js";
import { machineIdsOn, moveMachinesOf } from "./region-split-rows.js";
import { revokeHost } from "./revoking.js";

export async function finishSplit(initialSplit: Split): Promise<void> {
  const { split, workers } = await arrivedWorkers(initialSplit);
  const { fleet, from, to, flags } = split;
  const source = await findRegionAgent(fleet, from);
  const idsByWorker = new Map<string, string[]>();
  for (const worker of workers) idsByWorker.set(worker, await machineIdsOn(source, worker, flags));
  const toEvict = await workersToEvict(source, workers);
  const allMachines = [...idsByWorker].flatMap(([worker, ids]) => ids.map((id) => ({ id, worker })));

  const shouldProceed = await confirmUnlessDryRun(flags, planLines(split, idsByWorker, toEvict));
  if (shouldProceed) {
    const auditEvent = new CommandAuditEvent(fleet, from, "split", `to ${to}`);
    await auditEvent.begin("Each machine is listed in one of the regions. Run the command again to move the rest.");
    const work = async (): Promise<void> => {
      for (const [worker, ids] of idsByWorker) await moveMachinesOf(split, source, worker, ids);
      for (const worker of toEvict) await revokeAndEvict(split, source, worker);
    };
    await auditEvent.runAndRecordOutcome(work, () => ({
      outcome: "done",
      detail: counted(allMachines.length, "machine"),
    }));
  } else {
    for (const { id, worker } of allMachines) note(pc.dim(`${id} on ${worker}`));
  }
  const verb = shouldProceed ? "moved" : "would move";
  const text = `${counted(allMachines.length, "machine")} ${verb} from ${from} to ${to}\n`;
  print(flags.output, { from, to, machines: allMachines }, () => text);
}

/**
 * Selects the workers whose `transfer` was announced with `patina region split --worker NAME`. Older scripts skip that
 * step and evict the worker themselves, which would fail if it were already evicted.
 */
async function workersToEvict(source: PatinaClient, arrived: readonly string[]): Promise<string[]> {
  const { details = [] } = await source.call(API.listWorkers, { query: { details: true } });
  const inTransfer = details.filter(({ transfer, out }) => transfer === true && out !== "evicted");
  return inTransfer.map(({ worker }) => worker).filter((worker) => arrived.includes(worker));
}

function planLines({ from, to }: Split, idsByWorker: Map<string, string[]>, toEvict: readonly string[]): string[] {
  const plan: string[] = [];
  for (const [worker, ids] of idsByWorker)
    if (ids.length > 0) plan.push(`move ${counted(ids.length, "machine")} of ${worker} from ${from} to ${to}`);
  for (const worker of toEvict) plan.push(`evict ${worker} from ${from}, and revoke its certificate there`);
  return plan.length === 0 ? ["nothing is left to move"] : plan;
}

/**
 * Removes a transferred worker from its old region. The revocation comes first, because a rerun after an interruption
 * skips workers that are already evicted.
 */
async function revokeAndEvict({ fleet, from, flags }: Split, source: PatinaClient, worker: string): Promise<void> {
  const { workers } = await source.call(API.listWorkers);
  const nodes = workers.filter((it) => it.worker === worker).map(({ node }) => node);
  // The worker's address now belongs to its agent in the new region, so it is left out of the old region's agents.
  const fleetWithoutWorker = {
    ...fleet,
    regions: { ...fleet.regions, [from]: (fleet.regions[from] ?? []).filter(({ name }) => name !== worker) },
  };
  for (const node of nodes) await revokeHost(fleetWithoutWorker, from, node, undefined);
  const fleetDir = await openMatchingFleetDir(fleet, flags.dir);
  // The operator's fleet directory has a copy of the worker's old key.
  fleetDir?.deleteHostCredentials({ cluster: from, name: worker, address: "" });
  for (const node of nodes) await source.call(API.evictMember, { path: { node } }).catch(ignoreUnknownMember);
}
