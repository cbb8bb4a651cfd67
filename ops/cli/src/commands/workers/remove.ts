/**
 * Implements `patina workers remove`, which takes hosts out of the fleet. There are three kinds of `Host`:
 *
 * - A worker, which runs apps and has a count of `machines`. It is evicted from its cluster, and its rows are deleted
 *   unless `--keep-rows` is given.
 * - Another cluster member, such as a router. It has no `machines`, and is only evicted.
 * - A host that is known only from the fleet directory. It has no `client` for its cluster, so it cannot be evicted.
 *
 * With `--revoke`, the command first revokes the host's certificate permanently, and takes it off that list.
 */
import { AppError, printable } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { shellWord } from "@patina/health";
import { findFleetAgent, type Fleet, mapLimited, waitUntil } from "@patina/operator";
import type { FleetDir } from "@patina/provisioning";
import { type Command, Option } from "commander";
import { pc } from "../../colours.ts";
import { openMatchingFleetDir } from "../../contexts/fleet-dir.ts";
import {
  confirmOrReportDryRun,
  type DestructiveFlags,
  isOnTerminal,
  withDestructiveOptions,
} from "../../operations/destructive.ts";
import { withDir } from "../../options/dir-option.ts";
import { type CommonOptions, loadFleet } from "../../options/options.ts";
import { globalOption } from "../../options/region-option.ts";
import { counted, note, print } from "../../output.ts";
import { predictDrainEffect, strandedTexts } from "../../steps/drain-effect.ts";
import { localAppsForPreview } from "../../steps/local-app-losses.ts";
import { revokedText, revokeHost } from "../../steps/revoking.ts";
import { ignoreUnknownMember } from "./find-worker.ts";
import { findHostToRemove, type Host, isAnyUpFor } from "./host-to-remove.ts";

type Removed = Answer<typeof API.removeWorker> | { readonly region: string; readonly worker: string; readonly rows: 0 };

const REMOVE_TIMEOUT_MS = 120_000;
/**
 * How long to wait until gossip stops listing a revoked host as alive. Members disconnect the host immediately, and
 * declare the host dead within half a minute.
 */
const SHUT_OUT_WITHIN_MS = 60_000;

export function addRemove(command: Command): void {
  withDestructiveOptions(withDir(command))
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

/** Removes the named hosts. All names are looked up first, so that a typo in one name changes nothing. */
async function remove(names: readonly string[], flags: RemoveFlags): Promise<void> {
  const fleet = await loadFleet(flags);
  const dir = flags.revoke === true ? await openMatchingFleetDir(fleet, flags.dir) : undefined;
  const hosts: Host[] = [];
  for (const name of names) hosts.push(await findHostToRemove(fleet, dir, name, flags));
  assertStopped(hosts, flags);
  const steps = hosts.flatMap((host) => removalSteps(host, flags));
  const warnings = await lastMachineWarnings(fleet, hosts, flags);
  if (!(await confirmOrReportDryRun(flags, [...steps, ...warnings]))) return;
  const removed: Removed[] = [];
  const lines: string[] = [];
  try {
    for (const host of hosts) {
      if (flags.revoke === true) await revoke(fleet, dir, host, flags);
      const done = await removeOne(host, flags);
      removed.push(done);
      lines.push(`${printable(host.name)} in ${host.cluster} ${resultText(host, done, flags)}\n`);
    }
  } finally {
    // Report the hosts that were removed, even if a later one has failed.
    if (removed.length > 0) print(flags.output, removed, () => lines.join(""));
  }
  if (flags.revoke === true) noteRemainingAccess(dir, flags);
  else if (flags.former !== true)
    note(pc.dim("Its certificate stays valid. If the host is gone for good, run this again with --revoke."));
}

function noteRemainingAccess(dir: FleetDir | undefined, flags: RemoveFlags): void {
  if (dir === undefined)
    note(
      `This fleet's directory was not found at ${flags.dir}. If a fleet directory lists the host, run this again with --dir, or \`patina fleet\` will keep sending it new secrets.`,
    );
  note(
    "A revoked host keeps the checkpoint store's credentials and key. If it was stolen, point PATINA_ADDR or your context at another host, and follow ops/guide/operate/keys.md#a-stolen-host.",
  );
}

async function revoke(fleet: Fleet, dir: FleetDir | undefined, host: Host, flags: RemoveFlags): Promise<void> {
  const { name, cluster, nodes, client, directoryEntry } = host;
  if (client !== undefined) {
    for (const { node, api } of nodes)
      note(revokedText(`${name} (node ${node})`, await revokeHost(fleet, cluster, node, api)).trimEnd());
  }
  if (dir !== undefined && directoryEntry !== undefined) {
    // The directory has its own copy of the host's certificate. `removeFromDirectory` revokes that certificate, unless
    // it is told that the loop above has already done so.
    const isRevoked = client !== undefined && nodes.some(({ node }) => node === dir.nodeOf(directoryEntry));
    await (
      await import("../fleet/remove.ts")
    ).removeFromDirectory(dir, directoryEntry, isRevoked ? "revoked" : "revoke", flags);
  }
  // Agents refuse to remove a worker that is merely suspected, although they would evict such a member.
  const purpose = host.machines === undefined ? "eviction" : "presence";
  if (client !== undefined)
    await waitUntil(async () => !(await isAnyUpFor(purpose, client, nodes)), SHUT_OUT_WITHIN_MS);
}

/** Removes a worker together with its rows. Any other host, or a worker with `--keep-rows`, is only evicted. */
async function removeOne({ name, cluster, nodes, client, machines }: Host, flags: RemoveFlags): Promise<Removed> {
  const deletesRows = machines !== undefined && flags.keepRows !== true;
  if (client !== undefined && deletesRows) {
    const route = flags.former === true ? API.removeFormerHosts : API.removeWorker;
    return client.call(route, { path: { name }, timeoutMs: REMOVE_TIMEOUT_MS });
  }
  for (const { node } of nodes) await client?.call(API.evictMember, { path: { node } }).catch(ignoreUnknownMember);
  return { region: cluster, worker: name, rows: 0 };
}

function resultText({ client, machines, wasRemoved }: Host, { rows }: Removed, flags: RemoveFlags): string {
  if (client === undefined) return "is no longer listed"; // Only the fleet directory knew the host.
  if (machines === undefined || flags.keepRows === true) return "is evicted"; // Not a worker, or its rows were kept.
  if (flags.former === true) return `has its former hosts removed, with ${counted(rows, "row")}`;
  return wasRemoved && rows === 0 ? "was removed before, and has no rows" : `is removed, with ${counted(rows, "row")}`;
}

interface RemoveFlags extends CommonOptions, Omit<DestructiveFlags, "output"> {
  readonly region?: string;
  readonly dir: string;
  readonly former?: boolean;
  readonly revoke?: boolean;
  readonly keepRows?: boolean;
  readonly force?: boolean;
}

export function assertStopped(hosts: readonly Host[], flags: RemoveFlags): void {
  // `--former` spares the running host, and `--revoke --force` is meant to shut one out.
  if (flags.former === true) return;
  if (flags.revoke === true && flags.force === true) return;
  const running = hosts.find(({ isRunning }) => isRunning);
  if (running === undefined) return;
  const isWorker = running.machines !== undefined;
  const firstStep = isWorker ? `Run \`patina workers drain ${shellWord(running.name)} --wait\`, and stop` : "Stop";
  throw new AppError(
    "bad-request",
    `gossip still lists the agent of ${isWorker ? "worker " : ""}${running.name} as alive`,
    {
      hint: `${firstStep} the host or its agent. Then remove it. If the host has just failed, try again in a minute. For former hosts of this name, add --former. For a compromised host, add --revoke --force.`,
    },
  );
}

function removalSteps(
  { name, cluster, nodes, client, machines, isRunning, directoryEntry }: Host,
  flags: RemoveFlags,
): string[] {
  if (flags.former === true) return [`evict the former hosts of ${name} from ${cluster}, and delete their rows`];
  const steps: string[] = [];
  if (flags.revoke === true) {
    const isUnknown = nodes.length === 0 && directoryEntry === undefined;
    if (isUnknown) steps.push(`revoke NOTHING, since no host has the name ${name}`);
    else steps.push(`revoke the certificate of ${name} permanently${isRunning ? ", while its agent is RUNNING" : ""}`);
    if (nodes.length > 1) {
      const ids = nodes.map(({ node }) => node).join(", ");
      steps.push(
        `revoke ALL ${nodes.length} hosts that have had this name (${ids}); to revoke one, give its node id instead`,
      );
    }
  }
  if (directoryEntry !== undefined) steps.push(`take ${name} off the list in ${flags.dir}`);
  if (client !== undefined) steps.push(`evict ${name} from ${cluster}`);
  const deletesRows = machines !== undefined && flags.keepRows !== true;
  if (deletesRows) steps.push(`delete all its rows, including ${counted(machines, "machine")}`);
  return steps;
}

/**
 * Warns of apps that would lose their last healthy machine, because an app without rows is no longer reported as down
 * afterwards. The hosts are checked together, since an app may be spread over exactly these hosts. The check runs only
 * on a terminal or in a dry run, so that scripts do not wait for the routers.
 */
async function lastMachineWarnings(fleet: Fleet, hosts: readonly Host[], flags: RemoveFlags): Promise<string[]> {
  const willOperatorReadPlan = flags.dryRun === true || isOnTerminal();
  if (!willOperatorReadPlan || flags.former === true || flags.keepRows === true) return [];
  const workers = hosts.filter(({ machines = 0 }) => machines > 0);
  const reports = await mapLimited(workers, async ({ name, client }) =>
    client?.call(API.getWorker, { path: { name }, query: { apps: true } }),
  );
  const apps = new Set(reports.flatMap((report) => report?.apps ?? []));
  const targets = workers.map(({ name, cluster }) => ({ region: cluster, worker: name }));
  const agentByRegion = new Map(workers.flatMap(({ cluster, client }) => (client ? [[cluster, client]] : [])));
  const localApps = await mapLimited([...agentByRegion.values()], localAppsForPreview);
  const effect = await predictDrainEffect(
    { find: async () => findFleetAgent(fleet), localApps },
    [...apps],
    ...targets,
  );
  return strandedTexts(effect).map((text) => `risk leaving apps without a healthy machine (${text})`);
}
