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
import {
  findRegionAgent,
  type Fleet,
  isUnreachable,
  moveMachines,
  REGISTRAR_ROW_ID,
  waitUntil,
} from "@patina/operator";
import { quoteName } from "@patina/database";
import type { Command } from "commander";
import { pc } from "../colours.js";
import { directoryOf } from "../contexts/fleet-dir.js";
import { confirmPlan, destructive, type DestructiveFlags, announcePlan } from "../operations/destructive.js";
import { ReportedEvent } from "../operations/operation.js";
import { counted, note, print } from "../output.js";
import { withJoinBundleOptions } from "./dir-option.js";
import { wellConnectedAgent } from "./draining.js";
import { ignoreUnknownMember } from "./find-worker.js";
import type { BundleFlags } from "./fleet-delivery.js";
import { collect, type CommonOptions, fleetOf, withCommon } from "./options.js";
import { inRegion, withRegion } from "./region-option.js";
import { revokeHost } from "./revoking.js";

type SplitFlags = CommonOptions &
  DestructiveFlags &
  BundleFlags & { readonly table: string; readonly column: string; readonly worker?: readonly string[] };

interface Split {
  readonly fleet: Fleet;
  readonly from: string;
  readonly to: string;
  readonly flags: SplitFlags;
}

/** After `patina join`, it takes a few seconds until routers know a new region and its members know a new worker. */
const JOINED_WITHIN_MS = 30_000;
const DELETED_AT_ONCE = 500;

export function addRegionSplit(region: Command): void {
  const command = withRegion(region.command("split"), { help: "the workers' old region" });
  destructive(withJoinBundleOptions(withCommon(command)))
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
      inRegion(async (from, to: string, flags: SplitFlags) => {
        if (from === to)
          throw new AppError("bad-request", `${to} is the workers' old region`, {
            hint: "Specify two different regions.",
          });
        const split = { fleet: await fleetOf(flags), from, to, flags };
        await (flags.worker === undefined ? moveAll(split) : prepare(split, flags.worker));
      }),
    );
}

/** The first run, with `--worker`. */
async function prepare({ fleet, from, to, flags }: Split, workers: readonly string[]): Promise<void> {
  const dir = await directoryOf(fleet, flags.dir);
  const listed = dir?.read(to).machines.filter(({ cluster }) => cluster === from || cluster === to) ?? [];
  const agent = await wellConnectedAgent(fleet, from);
  const plan: string[] = [];
  for (const name of workers) {
    const { drained } = await agent.call(API.getWorker, { path: { name } });
    const entries = listed.filter((it) => it.name === name);
    // The directory lists this name in both regions.
    if (entries.length > 1)
      throw new AppError("bad-request", `${to} has a host ${name} already`, { hint: "Remove that host first." });
    plan.push(`keep the machines of ${name} listed in ${from} for an hour after its agent has stopped`);
    plan.push(
      entries.length === 0 ? `write no join bundle, since ${flags.dir} does not list ${name}` : `list ${name} in ${to}`,
    );
    if (flags.ssh === true && entries.length > 0) plan.push(`stop the agent of ${name} over SSH, and join it to ${to}`);
    if (drained) plan.push(`${name} is drained in ${from}, and will not be in ${to}`);
    if (entries[0]?.signer === true)
      plan.push(`${name} will not be a signer in ${to}, but keeps the signers' key of ${from}`);
  }
  if (!(await confirmPlan(flags, plan))) return;
  for (const name of workers) await agent.call(API.awaitTransfer, { path: { name } });
  const moving = listed
    .filter(({ name }) => workers.includes(name))
    .map((it) => ({ ...it, cluster: to, signer: undefined }));
  if (dir !== undefined && moving.length > 0) {
    const before = dir.read();
    const others = before.machines.filter(
      ({ cluster, name }) => ![from, to].includes(cluster) || !workers.includes(name),
    );
    dir.write({ ...before, machines: [...others, ...moving] });
    const preparation = {
      what: `stopping the agent of ${from}`,
      script: [
        `systemctl disable --now patina-regional@${from}`,
        // The host may have no registrar. Stopping the drain unit would try to drain the worker, so it is only disabled.
        `if [ -e /etc/patina/${from}.register.env ]; then systemctl disable --now patina-register@${from}; fi`,
        `systemctl disable patina-drain@${from}`,
      ].join(" && "),
    };
    await (await import("./fleet-delivery.js")).distributeBundles(dir, moving, flags, { preparation });
    if (flags.ssh === true && moving.length === workers.length)
      return note(`Now move the machines: patina region split ${to} --region ${from}`);
  }
  note(`Stop each worker's agent of ${from}, join it to ${to}, and run: patina region split ${to} --region ${from}`);
}

/** The second run, without `--worker`. */
async function moveAll(initialSplit: Split): Promise<void> {
  const { split, workers } = await arrivedWorkers(initialSplit);
  const { fleet, from, to, flags } = split;
  const source = await findRegionAgent(fleet, from);
  const idsByWorker = new Map<string, string[]>();
  for (const worker of workers) idsByWorker.set(worker, await idsOn(source, worker, flags));
  const { details = [] } = await source.call(API.listWorkers, { query: { details: true } });
  // Only workers prepared with `--worker` are evicted. Scripts for earlier releases evict the worker themselves, and
  // would fail if it were already evicted.
  const toEvict = details.filter((it) => it.transfer === true && it.out !== "evicted" && workers.includes(it.worker));
  const allMachines = [...idsByWorker].flatMap(([worker, ids]) => ids.map((id) => ({ id, worker })));
  const plan = [
    ...[...idsByWorker].flatMap(([worker, ids]) =>
      ids.length === 0 ? [] : `move ${counted(ids.length, "machine")} of ${worker} from ${from} to ${to}`,
    ),
    ...toEvict.map(({ worker }) => `evict ${worker} from ${from}, and revoke its certificate there`),
  ];
  const isReal = await announcePlan(flags, plan.length === 0 ? ["nothing is left to move"] : plan);
  if (isReal) {
    const event = new ReportedEvent(fleet, from, "split", `to ${to}`);
    await event.begin("Each machine is listed in one of the regions. Run the command again to move the rest.");
    const work = async (): Promise<void> => {
      for (const [worker, ids] of idsByWorker) await moveMachinesOf(split, source, worker, ids);
      for (const { worker } of toEvict) await revokeAndEvict(split, source, worker);
    };
    await event.around(work, () => ({ outcome: "done", detail: counted(allMachines.length, "machine") }));
  } else for (const { id, worker } of allMachines) note(pc.dim(`${id} on ${worker}`));
  const text = `${counted(allMachines.length, "machine")} ${isReal ? "moved" : "would move"} from ${from} to ${to}\n`;
  print(flags.output, { from, to, machines: allMachines }, () => text);
}

/**
 * Returns the workers that are running in the new region and not in the old one. If workers have stopped for the split,
 * waits briefly for one of them to arrive.
 */
async function arrivedWorkers(initialSplit: Split): Promise<{ split: Split; workers: string[] }> {
  const { from, to, flags } = initialSplit;
  const source = await findRegionAgent(initialSplit.fleet, from);
  const { details = [] } = await source.call(API.listWorkers, { query: { details: true } });
  // A worker in transfer has stopped its agent, but its machines still get traffic (`out` is null).
  const awaited = details.filter(({ agent, out }) => agent === "left" && out === null).map(({ worker }) => worker);
  const staying = new Set(await runningWorkers(source));
  let { fleet } = initialSplit;
  let workers: string[] = [];
  let failure = undefined as AppError | undefined;
  const checkArrival = async (): Promise<boolean> => {
    try {
      workers = (await runningWorkers(await findRegionAgent(fleet, to))).filter((worker) => !staying.has(worker));
      failure = undefined;
    } catch (thrown) {
      failure = asAppError(thrown);
      if (failure.code !== "region-unknown" && !isUnreachable(thrown)) throw thrown;
    }
    if (awaited.length === 0 || awaited.some((worker) => workers.includes(worker))) return true;
    // Discover the fleet again, because the new region or its workers may only just have appeared.
    fleet = await fleetOf(flags);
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

async function idsOn(client: PatinaClient, worker: string, { table, column }: SplitFlags): Promise<string[]> {
  const { rows } = await client.query([`SELECT id FROM ${quoteName(table)} WHERE ${quoteName(column)} = ?`, [worker]]);
  return rows.map(([value]) => String(value));
}

async function moveMachinesOf(
  split: Split,
  source: PatinaClient,
  worker: string,
  ids: readonly string[],
): Promise<void> {
  if (ids.length === 0) return;
  const { fleet, to, flags } = split;
  const { table } = flags;
  const move = { fleet, table, to: worker, region: to, set: {}, say: () => undefined };
  const failures = await moveMachines(move, ids, (id) => note(pc.dim(`${id} on ${worker}`)));
  // A move fails if the worker's registrar has already written the same row in the new region. In that case, only the
  // old row has to be deleted.
  const idsAtDestination = new Set(
    failures.size === 0 ? [] : await idsOn(await findRegionAgent(fleet, to), worker, flags),
  );
  const duplicates = [...failures].flatMap(([id, { code }]) =>
    code === "version-mismatch" && REGISTRAR_ROW_ID.test(id) && idsAtDestination.has(id) ? id : [],
  );
  for (let at = 0; at < duplicates.length; at += DELETED_AT_ONCE) {
    const batch = duplicates.slice(at, at + DELETED_AT_ONCE);
    // Only a row's owner may delete it, and that worker has left, so this agent claims the rows first.
    await source.call(API.handOff, { body: batch.map((id) => ({ table, key: [id], claim: true as const })) });
    await source.call(API.deleteObjects, { path: { table }, body: batch.map((id) => ({ id })) });
    for (const id of batch) failures.delete(id);
  }
  if (failures.size === 0) return;
  const [id, { code, message, hint = "" }] = must([...failures][0], "a failure");
  throw new AppError(code, `${counted(failures.size, "machine")} of ${worker} did not move. ${id}: ${message}`, {
    hint: `${hint} Run the command again to move the rest.`.trim(),
  });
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
  (await directoryOf(fleet, flags.dir))?.forgetKey({ cluster: from, name: worker, address: "" });
  for (const node of nodes) await source.call(API.evictMember, { path: { node } }).catch(ignoreUnknownMember);
}
