/**
 * Implements `patina workers remove`, which takes workers or routers out of the fleet. It evicts each host, so that its
 * cluster stops waiting for it, and deletes the worker's rows. With `--revoke`, it also permanently revokes the host's
 * certificate, and removes the host from the operator's fleet directory.
 */
import { AppError, printable } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { shellWord } from "@patina/health";
import { findFleetAgent, type Fleet, mapLimited, waitUntil } from "@patina/operator";
import type { FleetDir } from "@patina/provisioning";
import { type Command, Option } from "commander";
import { pc } from "../colours.js";
import { directoryOf } from "../contexts/fleet-dir.js";
import { confirmPlan, destructive, isOnTerminal, type DestructiveFlags } from "../operations/destructive.js";
import { counted, note, print } from "../output.js";
import { withDir } from "./dir-option.js";
import { effectOf, strandedTexts } from "./drain-effect.js";
import { ignoreUnknownMember } from "./find-worker.js";
import { type Host, hostOf, isAlive } from "./host-to-remove.js";
import { type CommonOptions, fleetOf } from "./options.js";
import { globalOption } from "./region-option.js";
import { revokedText, revokeHost } from "./revoking.js";

type Flags = CommonOptions &
  DestructiveFlags & { readonly region?: string; readonly dir: string } & Partial<
    Readonly<Record<"former" | "revoke" | "keepRows" | "force", boolean>>
  >;

type Removed = Answer<typeof API.removeWorker> | { readonly region: string; readonly worker: string; readonly rows: 0 };

const REMOVE_TIMEOUT_MS = 120_000;
/**
 * How long to wait until a revoked host is no longer alive in gossip. Members disconnect it immediately, and declare it
 * dead within half a minute.
 */
const SHUT_OUT_WITHIN_MS = 60_000;

export function addRemove(command: Command): void {
  destructive(withDir(command))
    .argument("<name...>", "the hosts to remove, by name, address or node id")
    .addOption(globalOption())
    .option("--revoke", "also revoke the host's certificate permanently, and remove the host from the fleet directory")
    .option("--force", "with --revoke: continue even if the agent is running, for example on a compromised host")
    .option("--keep-rows", "evict the host without deleting its rows")
    .addOption(
      new Option("--former", "remove only earlier hosts that had this worker name, and keep the current one").conflicts(
        ["revoke", "keepRows", "global"],
      ),
    )
    .action(remove);
}

/** Looks up all hosts before removing any, so that a typo in one name changes nothing. */
async function remove(names: readonly string[], flags: Flags): Promise<void> {
  const fleet = await fleetOf(flags);
  const dir = flags.revoke === true ? await directoryOf(fleet, flags.dir) : undefined;
  const hosts: Host[] = [];
  for (const name of names) hosts.push(await hostOf(fleet, dir, name, flags));
  const running = hosts.find(({ isRunning }) => isRunning);
  // `--former` spares the running host, and `--revoke --force` is meant to shut one out.
  const allowsRunning = flags.former === true || (flags.revoke === true && flags.force === true);
  if (running !== undefined && !allowsRunning) {
    // Only a worker has a count of `machines`, and only a worker can be drained.
    const drain =
      running.machines === undefined
        ? "Stop"
        : `Run \`patina workers drain ${shellWord(running.name)} --wait\`, and stop`;
    throw new AppError(
      "bad-request",
      `the agent of ${running.machines === undefined ? "" : "worker "}${running.name} is still running`,
      {
        hint: `${drain} the host or its agent. Then remove it. For former hosts of this name, add --former. For a compromised host, add --revoke --force.`,
      },
    );
  }
  const steps = hosts.flatMap((host) => planOf(host, flags));
  if (!(await confirmPlan(flags, [...steps, ...(await lastMachineWarnings(fleet, hosts, flags))]))) return;
  const removed: Removed[] = [];
  const lines: string[] = [];
  try {
    for (const host of hosts) {
      if (flags.revoke === true) await revoke(fleet, dir, host);
      const done = await removeOne(host, flags);
      removed.push(done);
      lines.push(`${printable(host.name)} in ${host.cluster} ${resultText(host, done, flags)}\n`);
    }
  } finally {
    // Report the hosts that were removed, even if a later one has failed.
    if (removed.length > 0) print(flags.output, removed, () => lines.join(""));
  }
  if (flags.former !== true && flags.revoke !== true)
    note(pc.dim("Its certificate stays valid. If the host is gone for good, run this again with --revoke."));
}

/**
 * Warns of apps that would lose their last healthy machine, because an app without rows is no longer reported as down
 * afterwards. The hosts are checked together, since an app may be spread over exactly these hosts. The check runs only
 * on a terminal or in a dry run, so that scripts do not wait for the routers.
 */
async function lastMachineWarnings(fleet: Fleet, hosts: readonly Host[], flags: Flags): Promise<string[]> {
  const isPlanRead = flags.dryRun === true || isOnTerminal();
  if (!isPlanRead || flags.former === true || flags.keepRows === true) return [];
  const workers = hosts.filter(({ machines = 0 }) => machines > 0);
  const reports = await mapLimited(workers, async ({ name, client }) =>
    client?.call(API.getWorker, { path: { name }, query: { apps: true } }),
  );
  const apps = new Set(reports.flatMap((report) => report?.apps ?? []));
  const targets = workers.map(({ name, cluster }) => ({ region: cluster, worker: name }));
  const effect = await effectOf(async () => findFleetAgent(fleet), [...apps], ...targets);
  return strandedTexts(effect).map((text) => `risk leaving apps without a healthy machine (${text})`);
}

/**
 * Lists the steps for one host. `listed` is its entry in the fleet directory. It has no `client` if only that directory
 * knows it, and no `machines` if it is not a worker.
 */
function planOf({ name, cluster, nodes, client, machines, isRunning, listed }: Host, flags: Flags): string[] {
  if (flags.former === true) return [`evict the former hosts of ${name} from ${cluster}, and delete their rows`];
  const hasRows = machines !== undefined && flags.keepRows !== true;
  const revoking =
    nodes.length === 0 && listed === undefined
      ? `revoke NOTHING, since no host has the name ${name}`
      : `revoke the certificate of ${name} permanently${isRunning ? ", while its agent is RUNNING" : ""}`;
  return [
    ...(flags.revoke === true ? [revoking] : []),
    ...(listed === undefined ? [] : [`take ${name} off the list in ${flags.dir}`]),
    ...(client === undefined ? [] : [`evict ${name} from ${cluster}`]),
    ...(hasRows ? [`delete all its rows, including ${counted(machines, "machine")}`] : []),
  ];
}

async function revoke(fleet: Fleet, dir: FleetDir | undefined, host: Host): Promise<void> {
  const { name, cluster, nodes, client, listed } = host;
  if (client !== undefined) {
    for (const { node, api } of nodes)
      note(revokedText(`${name} (node ${node})`, await revokeHost(fleet, cluster, node, api)).trimEnd());
  }
  if (dir !== undefined && listed !== undefined) {
    // The directory may hold the certificate of a node that the cluster did not list, which still has to be revoked.
    const isRevoked = client !== undefined && nodes.some(({ node }) => node === dir.nodeOf(listed));
    await (await import("./fleet-remove.js")).removeFromDirectory(dir, listed, isRevoked ? "revoked" : "revoke");
  }
  if (client !== undefined && host.isRunning)
    await waitUntil(async () => !(await isAlive(client, nodes)), SHUT_OUT_WITHIN_MS);
}

/** Removes a worker together with its rows. Any other host, or a worker with `--keep-rows`, is only evicted. */
async function removeOne({ name, cluster, nodes, client, machines }: Host, flags: Flags): Promise<Removed> {
  if (client !== undefined && machines !== undefined && flags.keepRows !== true) {
    const route = flags.former === true ? API.removeFormerHosts : API.removeWorker;
    return client.call(route, { path: { name }, timeoutMs: REMOVE_TIMEOUT_MS });
  }
  for (const { node } of nodes) await client?.call(API.evictMember, { path: { node } }).catch(ignoreUnknownMember);
  return { region: cluster, worker: name, rows: 0 };
}

function resultText({ client, machines, wasRemoved }: Host, { rows }: Removed, flags: Flags): string {
  if (client === undefined) return "is no longer listed";
  if (machines === undefined || flags.keepRows === true) return "is evicted";
  if (flags.former === true) return `has its former hosts removed, with ${counted(rows, "row")}`;
  return wasRemoved && rows === 0 ? "was removed before, and has no rows" : `is removed, with ${counted(rows, "row")}`;
}
