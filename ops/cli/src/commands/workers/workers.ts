/** Defines the `patina workers` command group, and implements `auto-remove`, `list` and `release`. */
import { AppError, durationMs, EXIT, printable } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { WORKER_SOURCES } from "@patina/endpoints";
import { type Command, Option } from "commander";
import { pc } from "../../colours.ts";
import { withAuditLogging } from "../../operations/operation.ts";
import { type CommonOptions, loadFleet, loadFleetForReading, withCommon } from "../../options/options.ts";
import { passRegionTo, withRegion } from "../../options/region-option.ts";
import { note, print, renderTable } from "../../output.ts";
import { withDryRunAndForce } from "../../steps/drain-effect.ts";
import { wellConnectedAgent, withWait } from "../../steps/draining.ts";
import { hostsText } from "../../steps/worker-host-index.ts";
import { findAgentForWrite } from "../sql/sql.ts";
import { drain, resume } from "./drain.ts";
import { askRegions, findWorker } from "./find-worker.ts";
import { addRemove } from "./remove.ts";

const AWAY_MS_MIN = 60_000;
const AWAY_MS_MAX = 365 * 86_400_000;

export function addWorkers(program: Command): void {
  const workers = program.command("workers");
  const add = (name: string, help: string): Command =>
    withCommon(workers.command(name).description(help)).option(
      "--region <region>",
      "look only in this region (default: all regions)",
    );
  const withNameOrSelf = (command: Command): Command =>
    withAuditLogging(command)
      .argument("[name]", "the worker")
      .addOption(
        new Option(
          "--self",
          "act on this host, at its shutdown or boot; this never cancels an operator's drain",
        ).conflicts("region"),
      )
      .addOption(
        new Option("--agent <url>", "with --self: this host's agent, as a URL or unix:/PATH").implies({ self: true }),
      );
  add("list", "list the workers, and whether their machines get traffic")
    .option("--all", "also list workers that are gone and have no rows")
    .action(list);
  withDryRunAndForce(
    withWait(withNameOrSelf(add("drain", "stop traffic to a worker by taking its machines out of all endpoint lists"))),
    "skip the countdown on a terminal",
  ).action(drain);
  withNameOrSelf(add("resume", "send traffic to a drained or removed worker again"))
    .addOption(
      new Option(
        "--adopt",
        "instead of resuming, let the worker take over the machines of the former host that had its name",
      ).conflicts("self"),
    )
    .action(resume);
  addRelease(add("release", "release a lease that your scheduler holds on a worker, without deleting rows"));
  addRemove(
    add("remove", "evict a worker or a router and delete its rows; with --revoke, also revoke its certificate"),
  );
  withAuditLogging(withCommon(withRegion(workers.command("auto-remove"))))
    .description("set how long a worker may be unreachable before its region removes it")
    .argument("<time>", "a duration from 1m to 365d, such as 10m, or `never`")
    .action(passRegionTo(autoRemove));
}

async function autoRemove(region: string, time: string, options: CommonOptions): Promise<void> {
  const seconds = parseAwaySeconds(time);
  const agent = await wellConnectedAgent(await loadFleet(options), region);
  const state = await agent.call(API.setAutoRemove, { body: { after_seconds: seconds } });
  const what = seconds === null ? "keeps workers that stay away" : `removes workers that stay away for ${seconds} s`;
  print(options.output, state, () => `${region} ${what}\n`);
}

/** Parses how long a worker may stay away. Returns null for an unlimited time, as the API expects. */
function parseAwaySeconds(time: string): number | null {
  const awayMs = durationMs(time) ?? 0;
  if (time === "never" || awayMs === Infinity) return null;
  if (awayMs >= AWAY_MS_MIN && awayMs <= AWAY_MS_MAX) return Math.ceil(awayMs / 1000);
  throw new AppError("bad-request", "the time must be from 1m to 365d, or `never`", {
    hint: "A shorter time would remove a worker whose agent is only restarted.",
  });
}

interface ListFlags extends CommonOptions {
  readonly region?: string;
  readonly all?: boolean;
}

type ListedWorker = Answer<typeof API.getWorker> & { readonly machines: number };

async function list(options: ListFlags): Promise<void> {
  const answers = await askRegions(await loadFleetForReading(options), options, async (client) =>
    client.call(API.listWorkers, { query: { details: true } }),
  );
  if (answers.isAnyMissing) process.exitCode = EXIT.unreachable;
  const regions = answers.found.map(({ region, answer }) => {
    const { drained = false, auto_remove_seconds = null, details = [] } = answer;
    const workers = details.filter((worker) => options.all === true || !isGoneWithoutMachines(worker));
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

interface ReleaseFlags extends CommonOptions {
  readonly region?: string;
  readonly force?: boolean;
}

function addRelease(command: Command): void {
  command
    .argument("<name>", "the worker")
    .argument("<lease>", "the name of the lease")
    .option(
      "--force",
      "release the lease even if it has expired and still covers machines, which then count as healthy again",
    )
    .action(release);
}

/** Ends the monitoring by a user's own scheduler, without deleting any rows. */
async function release(worker: string, lease: string, options: ReleaseFlags): Promise<void> {
  // The leases `docker`, `file` and `consul` are held by `patina register`, and not by a scheduler.
  if (WORKER_SOURCES.includes(lease)) {
    throw new AppError("bad-request", `the lease ${lease} belongs to a registrar`, {
      hint: "Stop the registrar, and run `patina register --leave` on its host.",
    });
  }
  const prefersOwnAgent = true; // Ask the agent on that worker first. The release below goes to the same agent.
  // The API lists all leases as `registrars`, whoever holds them.
  const { region, registrars = {} } = await findWorker(await loadFleet(options), worker, options, prefersOwnAgent);
  if (!Object.hasOwn(registrars, lease)) {
    throw new AppError("bad-request", `the worker ${worker} has no lease ${lease}`, {
      hint: `\`patina workers list --region ${region}\` shows the leases.`,
    });
  }
  const query = { worker, ...(options.force === true && { force: true }) };
  const ownAgent = await findAgentForWrite({ ...options, region, worker });
  await ownAgent.call(API.forgetRegistrar, { path: { source: lease }, query });
  print(options.output, { region, worker, lease }, () => `released the lease ${lease} of ${printable(worker)}\n`);
}
