/**
 * Prepares `patina workers remove`, before anything changes. By default, it rejects hosts whose agent is still running.
 * It also words the plan that the operator sees: the steps for each host, and warnings about apps that would be left
 * without a healthy machine. `--former` selects only the earlier hosts that had a worker's name.
 */
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { shellWord } from "@patina/health";
import { findFleetAgent, type Fleet, mapLimited } from "@patina/operator";
import { type DestructiveFlags, isOnTerminal } from "../operations/destructive.js";
import { counted } from "../output.js";
import { predictDrainEffect, strandedTexts } from "./drain-effect.js";
import type { Host } from "./host-to-remove.js";
import type { CommonOptions } from "./options.js";

export interface RemoveFlags extends CommonOptions, Omit<DestructiveFlags, "output"> {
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

/**
 * Lists the steps for one host. `listed` is its entry in the fleet directory. It has no `client` if only that directory
 * knows it, and no `machines` if it is not a worker.
 */
export function removalSteps(
  { name, cluster, nodes, client, machines, isRunning, listed }: Host,
  flags: RemoveFlags,
): string[] {
  if (flags.former === true) return [`evict the former hosts of ${name} from ${cluster}, and delete their rows`];
  const steps: string[] = [];
  if (flags.revoke === true) {
    const isUnknown = nodes.length === 0 && listed === undefined;
    if (isUnknown) steps.push(`revoke NOTHING, since no host has the name ${name}`);
    else steps.push(`revoke the certificate of ${name} permanently${isRunning ? ", while its agent is RUNNING" : ""}`);
  }
  if (listed !== undefined) steps.push(`take ${name} off the list in ${flags.dir}`);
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
export async function lastMachineWarnings(fleet: Fleet, hosts: readonly Host[], flags: RemoveFlags): Promise<string[]> {
  const willOperatorReadPlan = flags.dryRun === true || isOnTerminal();
  if (!willOperatorReadPlan || flags.former === true || flags.keepRows === true) return [];
  const workers = hosts.filter(({ machines = 0 }) => machines > 0);
  const reports = await mapLimited(workers, async ({ name, client }) =>
    client?.call(API.getWorker, { path: { name }, query: { apps: true } }),
  );
  const apps = new Set(reports.flatMap((report) => report?.apps ?? []));
  const targets = workers.map(({ name, cluster }) => ({ region: cluster, worker: name }));
  const effect = await predictDrainEffect(async () => findFleetAgent(fleet), [...apps], ...targets);
  return strandedTexts(effect).map((text) => `risk leaving apps without a healthy machine (${text})`);
}
