/**
 * Implements `patina workers list`, which asks each region for its workers, and prints one row per worker. In a
 * worker's state, `agent` says whether its agent is running, and `out` is the reason why its machines get no traffic,
 * or null if they do.
 */
import { EXIT } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { pc } from "../colours.js";
import { note, print, renderTable } from "../output.js";
import { askRegions } from "./find-worker.js";
import { type CommonOptions, loadFleetForReading } from "./options.js";
import { hostsText } from "./worker-host-index.js";

interface ListFlags extends CommonOptions {
  readonly region?: string;
  readonly all?: boolean;
}

type ListedWorker = Answer<typeof API.getWorker> & { readonly machines: number };

export async function list(options: ListFlags): Promise<void> {
  const answers = await askRegions(await loadFleetForReading(options), options, async (client) =>
    client.call(API.listWorkers, { query: { details: true } }),
  );
  if (answers.isAnyMissing) process.exitCode = EXIT.unreachable;
  const regions = answers.found.map(({ region, answer }) => {
    const { drained = false, auto_remove_seconds = null, details } = answer;
    if (details === undefined) note(`left out ${region}: its agent runs an earlier release`);
    const workers = (details ?? []).filter((worker) => options.all === true || !isGoneWithoutMachines(worker));
    return { region, drained, auto_remove_seconds, workers };
  });
  const rows = regions.flatMap(({ region, workers }) =>
    workers.map((it) => [region, it.worker, agentText(it), trafficText(it), it.machines, leasesText(it)]),
  );
  print(options.output, regions, () =>
    renderTable(["region", "worker", "agent", "traffic", "machines", "leases"], rows),
  );
  for (const { region, auto_remove_seconds: seconds } of regions)
    if (seconds !== null) note(pc.dim(`${region} removes workers that stay away for ${seconds} s`));
}

function isGoneWithoutMachines({ agent, out, machines }: ListedWorker): boolean {
  if (machines > 0 || agent === "running") return false;
  return ["removed", "evicted", "renamed"].includes(out ?? "");
}

/** If several hosts use the worker's name, they are listed too. */
function agentText(worker: ListedWorker): string {
  const hosts = hostsText(worker);
  return hosts === "" ? worker.agent : `${worker.agent} (${hosts})`;
}

/** `avoided` is the reason, such as `flapping`, why lookups prefer other workers although this one is running. */
function trafficText({ out, avoided }: ListedWorker): string {
  if (typeof out === "string") return pc.yellow(`no: ${out}`);
  return avoided === undefined ? pc.green("yes") : pc.yellow(`avoided: ${avoided}`);
}

/** `registrars` are the programs that register the worker's machines. Each renews a lease to show that it is alive. */
function leasesText({ registrars }: ListedWorker): string {
  return Object.entries(registrars)
    .map(([name, state]) => (state === "running" ? name : pc.red(`${name} (${state})`)))
    .join(" ");
}
