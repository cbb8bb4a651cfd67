/**
 * Implements `patina region split`, which transfers workers and their machines to another region while the machines
 * stay in the endpoint lists. The operator runs it twice:
 *
 * - With `--worker`, it tells the old region to keep listing the worker's machines while its agent is stopped, and
 *   creates the worker's join bundle for the new region.
 * - Without `--worker`, it moves the machine rows of workers that have since joined the new region, and then revokes
 *   and evicts those workers in the old region.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, isUpFor, must } from "@patina/base";
import { API } from "@patina/contract";
import { quoteName } from "@patina/database";
import {
  findRegionAgent,
  type Fleet,
  isUnreachable,
  moveMachines,
  REGISTRAR_ROW_ID,
  waitUntil,
} from "@patina/operator";
import type { FleetDir, FleetHost } from "@patina/provisioning";
import type { Command } from "commander";
import { pc } from "../../colours.ts";
import { openMatchingFleetDir } from "../../contexts/fleet-dir.ts";
import {
  confirmOrReportDryRun,
  confirmUnlessDryRun,
  type DestructiveFlags,
  withDestructiveOptions,
} from "../../operations/destructive.ts";
import { CommandAuditEvent } from "../../operations/operation.ts";
import { withJoinBundleOptions } from "../../options/dir-option.ts";
import { collect, type CommonOptions, loadFleet, withCommon } from "../../options/options.ts";
import { passRegionTo, withRegion } from "../../options/region-option.ts";
import { counted, note, print } from "../../output.ts";
import { wellConnectedAgent } from "../../steps/draining.ts";
import { assertLossesConfirmed, LOSING_LOCAL_APPS, lossesOfSplit } from "../../steps/local-app-losses.ts";
import { revokeHost } from "../../steps/revoking.ts";
import type { BundleFlags } from "../fleet/delivery.ts";
import { ignoreUnknownMember } from "../workers/find-worker.ts";

export function addRegionSplit(region: Command): void {
  const command = withRegion(region.command("split"), { help: "the workers' old region" });
  withDestructiveOptions(withJoinBundleOptions(withCommon(command)), { alsoConfirms: LOSING_LOCAL_APPS })
    .description(
      "transfer workers and their machines to another region; run it with --worker, and again without it once the workers have joined",
    )
    .argument("<new-region>", "the region that receives the workers")
    .option(
      "--worker <name>",
      "prepare this worker, and create its join bundle for the new region (repeatable)",
      collect,
    )
    .option("--table <table>", "the table that holds the machines", "machines")
    .option("--column <column>", "the column that holds each machine's worker", "worker")
    .action(
      passRegionTo(async (from, to: string, flags: SplitFlags) => {
        if (from === to)
          throw new AppError("bad-request", `${to} is the workers' old region`, {
            hint: "Specify two different regions.",
          });
        const split = { fleet: await loadFleet(flags), from, to, flags };
        await (flags.worker === undefined ? finishSplit(split) : prepare(split, flags.worker));
      }),
    );
}

type SplitFlags = CommonOptions &
  DestructiveFlags &
  BundleFlags & { readonly table: string; readonly column: string; readonly worker?: readonly string[] };

interface Split {
  readonly fleet: Fleet;
  readonly from: string;
  readonly to: string;
  readonly flags: SplitFlags;
}

/**
 * The first run. For `patina region split ewr --region iad --worker iad-3`, it does this:
 *
 * 1. It tells `iad` to keep sending traffic to the machines of `iad-3` while that worker's agent is stopped.
 * 2. It lists the host under `ewr` in the fleet directory.
 * 3. It writes the host's join bundle for `ewr`, and with `--ssh` also installs it.
 *
 * Steps 2 and 3 are skipped for a worker that the directory does not list.
 */
async function prepare(split: Split, workers: readonly string[]): Promise<void> {
  const { fleet, from, to, flags } = split;
  const dir = await openMatchingFleetDir(fleet, flags.dir);
  const hostsOfBothRegions = dir?.read(to).machines.filter(({ cluster }) => cluster === from || cluster === to) ?? [];
  const agent = await wellConnectedAgent(fleet, from);
  const plan: string[] = [];
  for (const name of workers) {
    const { drained } = await agent.call(API.getWorker, { path: { name } });
    const [host, duplicate] = hostsOfBothRegions.filter((it) => it.name === name);
    if (duplicate !== undefined)
      throw new AppError("bad-request", `${to} has a host ${name} already`, { hint: "Remove that host first." });
    plan.push(...planForWorker(split, { name, drained }, host));
  }
  const ownStores = dir?.read().own_stores;
  if (ownStores?.[from] !== ownStores?.[to])
    plan.push(
      `each host keeps the key and credentials for the store of ${from}, so replace those credentials after the split`,
    );
  const losses = await lossesOfSplit({ ...split, source: agent, workers }, "preparing");
  assertLossesConfirmed(losses, flags);
  if (!(await confirmOrReportDryRun(flags, [...plan, ...losses]))) return;

  for (const name of workers) await agent.call(API.awaitTransfer, { path: { name } });
  const movingHosts = hostsOfBothRegions
    .filter(({ name }) => workers.includes(name))
    .map((it) => ({ ...it, cluster: to, signer: undefined }));
  if (dir !== undefined && movingHosts.length > 0) {
    const before = dir.read();
    const isMoving = ({ cluster, name }: FleetHost): boolean => [from, to].includes(cluster) && workers.includes(name);
    dir.write({ ...before, machines: [...before.machines.filter((it) => !isMoving(it)), ...movingHosts] });
    await deliverBundles(split, dir, movingHosts);
    const haveAllJoined = flags.ssh === true && movingHosts.length === workers.length;
    if (haveAllJoined) return note(`Now move the machines: patina region split ${to} --region ${from}`);
  }
  note(`Stop each worker's agent of ${from}, join it to ${to}, and run: patina region split ${to} --region ${from}`);
}

function planForWorker(
  { from, to, flags }: Split,
  { name, drained }: { readonly name: string; readonly drained: boolean },
  host: FleetHost | undefined,
): string[] {
  const plan = [`keep the machines of ${name} listed in ${from} for an hour after its agent has stopped`];
  if (host === undefined) {
    plan.push(`write no join bundle, since ${flags.dir} does not list ${name}`);
  } else {
    plan.push(`list ${name} in ${to}`);
    if (flags.ssh === true) plan.push(`stop the agent of ${name} over SSH, and join it to ${to}`);
  }
  if (drained) plan.push(`${name} is drained in ${from}, and will not be in ${to}`);
  if (host?.signer === true) plan.push(`${name} will not be a signer in ${to}, but keeps the signers' key of ${from}`);
  return plan;
}

/** Writes the join bundles. With `--ssh`, each host stops its services of the old region before it joins. */
async function deliverBundles({ from, flags }: Split, dir: FleetDir, hosts: readonly FleetHost[]): Promise<void> {
  const preparation = {
    what: `stopping the agent of ${from}`,
    script: [
      `systemctl disable --now patina-regional@${from}`,
      // The host may have no registrar. Stopping the drain unit would try to drain the worker, so it is only disabled.
      `if [ -e /etc/patina/${from}.register.env ]; then systemctl disable --now patina-register@${from}; fi`,
      `systemctl disable patina-drain@${from}`,
    ].join(" && "),
  };
  const { distributeBundles } = await import("../fleet/delivery.ts");
  await distributeBundles(dir, hosts, flags, { preparation });
}

/**
 * The second run, which moves the rows of the workers that have arrived. After an interruption, a rerun does the rest.
 */
async function finishSplit(initialSplit: Split): Promise<void> {
  const { split, workers } = await arrivedWorkers(initialSplit);
  const { fleet, from, to, flags } = split;
  const source = await findRegionAgent(fleet, from);
  const idsByWorker = new Map<string, string[]>();
  for (const worker of workers) idsByWorker.set(worker, await machineIdsOn(source, worker, flags));
  const toEvict = await workersToEvict(source, workers);
  const allMachines = [...idsByWorker].flatMap(([worker, ids]) => ids.map((id) => ({ id, worker })));

  const withMachines = [...new Set(allMachines.map(({ worker }) => worker))];
  const losses = await lossesOfSplit({ ...split, source, workers: withMachines }, "joined");
  assertLossesConfirmed(losses, flags);
  const shouldProceed = await confirmUnlessDryRun(flags, [...planLines(split, idsByWorker, toEvict), ...losses]);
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

/** After `patina join`, it takes a few seconds until routers know a new region and its members know a new worker. */
const JOINED_WITHIN_MS = 30_000;

/**
 * Returns the workers that are running in the new region and not in the old one. If workers have stopped for the split,
 * waits briefly for one of them to arrive. Throws if no worker has arrived.
 */
async function arrivedWorkers(initialSplit: Split): Promise<{ split: Split; workers: string[] }> {
  const { from, to, flags } = initialSplit;
  const source = await findRegionAgent(initialSplit.fleet, from);
  const { details = [] } = await source.call(API.listWorkers, { query: { details: true } });
  // A worker in transfer has stopped its agent, but its machines still get traffic (`out` is null).
  const inTransfer = details.filter(({ agent, out }) => agent === "left" && out === null).map(({ worker }) => worker);
  const staying = new Set(await runningWorkers(source));
  let { fleet } = initialSplit;
  let workers: string[] = [];
  let failure = undefined as AppError | undefined;
  const checkArrival = async (): Promise<boolean> => {
    try {
      const destination = await findRegionAgent(fleet, to);
      workers = (await runningWorkers(destination)).filter((worker) => !staying.has(worker));
      failure = undefined;
    } catch (thrown) {
      failure = asAppError(thrown);
      const mayBeStarting = failure.code === "region-unknown" || isUnreachable(thrown);
      if (!mayBeStarting) throw thrown;
    }
    if (inTransfer.length === 0 || inTransfer.some((worker) => workers.includes(worker))) return true;
    // Discover the fleet again, because the new region or its workers may only just have appeared.
    fleet = await loadFleet(flags);
    return false;
  };
  await waitUntil(checkArrival, JOINED_WITHIN_MS);
  if (workers.length > 0) return { split: { ...initialSplit, fleet }, workers };
  const hint = `Begin with --worker NAME: ops/guide/operate/regions.md#splitting-a-region.`;
  throw failure ?? new AppError("row-absent", `no worker has gone from ${from} to ${to}`, { hint });
}

/** Uses the gossip membership, because `/v1/workers` still counts a stopped agent as running for a while. */
async function runningWorkers(client: PatinaClient): Promise<string[]> {
  const { workers } = await client.call(API.listWorkers);
  const { self, members } = await client.call(API.listMembers);
  const running = [self, ...members].filter(({ state }) => isUpFor("presence", state));
  const nodes = new Set(running.map(({ nodeId }) => nodeId));
  return workers.filter(({ node }) => nodes.has(node)).map(({ worker }) => worker);
}

const DELETED_AT_ONCE = 500;

/**
 * Moves a worker's rows from `source`, an agent of the old region. The host's registrar may already have written a row
 * in the new region. Moving that row then fails with `version-mismatch`, and only the old copy has to be deleted.
 *
 * Tries every machine, and then throws if any is left in the old region.
 */
async function moveMachinesOf(
  { fleet, to, flags }: Split,
  source: PatinaClient,
  worker: string,
  ids: readonly string[],
): Promise<void> {
  if (ids.length === 0) return;
  const move = { fleet, table: flags.table, to: worker, region: to, set: {}, say: () => undefined };
  const failures = await moveMachines(move, ids, (id) => note(pc.dim(`${id} on ${worker}`)));
  if (failures.size === 0) return;

  const idsAtDestination = new Set(await machineIdsOn(await findRegionAgent(fleet, to), worker, flags));
  const conflictingIds = [...failures].filter(([, { code }]) => code === "version-mismatch").map(([id]) => id);
  const alreadyRegistered = conflictingIds.filter((id) => REGISTRAR_ROW_ID.test(id) && idsAtDestination.has(id));
  await deleteOldRows(source, flags.table, alreadyRegistered);
  for (const id of alreadyRegistered) failures.delete(id);
  if (failures.size === 0) return;

  const [id, { code, message, hint = "" }] = must([...failures][0], "a failure");
  throw new AppError(code, `${counted(failures.size, "machine")} of ${worker} did not move. ${id}: ${message}`, {
    hint: `${hint} Run the command again to move the rest.`.trim(),
  });
}

async function machineIdsOn(client: PatinaClient, worker: string, { table, column }: SplitFlags): Promise<string[]> {
  const { rows } = await client.query([`SELECT id FROM ${quoteName(table)} WHERE ${quoteName(column)} = ?`, [worker]]);
  return rows.map(([value]) => String(value));
}

async function deleteOldRows(source: PatinaClient, table: string, ids: readonly string[]): Promise<void> {
  for (let at = 0; at < ids.length; at += DELETED_AT_ONCE) {
    const batch = ids.slice(at, at + DELETED_AT_ONCE);
    // Only a row's owner may delete it, and that worker has left, so this agent claims the rows first.
    await source.call(API.handOff, { body: batch.map((id) => ({ table, key: [id], claim: true as const })) });
    await source.call(API.deleteObjects, { path: { table }, body: batch.map((id) => ({ id })) });
  }
}
