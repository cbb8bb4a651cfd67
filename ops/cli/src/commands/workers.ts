/**
 * Defines the `patina workers` command group, and implements `list`, `drain`, `resume` and `auto-remove`. A drain takes
 * a worker's machines out of all endpoint lists, and a resume puts them back. With `--self`, a host does this for
 * itself at shutdown and boot. In a worker's state, `out` is the reason why its machines get no traffic, or null if
 * they do.
 */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, durationMs, ERRORS, EXIT, printable } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { findFleetAgent, isUnreachable, learnApi, useCaller } from "@patina/operator";
import { monotonicMs } from "@patina/system";
import { type Command, Option } from "commander";
import { pc } from "../colours.js";
import { localAgent } from "../contexts/local-agent.js";
import { isOnTerminal } from "../operations/destructive.js";
import { recorded } from "../operations/operation.js";
import { note, print, renderTable } from "../output.js";
import { warnOfLosses, type EffectFlags, effectOf, printEffect, withEffect } from "./drain-effect.js";
import { drainWith, wellConnectedAgent, type WaitFlags, withWait } from "./draining.js";
import { askRegions, findWorker } from "./find-worker.js";
import { hostsText } from "./worker-host-index.js";
import { type CommonOptions, fleetOf, fleetToRead, withCommon } from "./options.js";
import { inRegion, withRegion } from "./region-option.js";
import { addRelease } from "./workers-release.js";
import { addRemove } from "./workers-remove.js";

interface Flags extends CommonOptions {
  readonly region?: string;
  readonly self?: boolean;
  readonly agent?: string;
}

type DrainFlags = Flags & WaitFlags & EffectFlags;
type WorkerState = Answer<typeof API.getWorker>;

/**
 * How long `resume --self` waits for the local agent. After a boot, the agent may first have to catch up or restore its
 * region.
 */
const AGENT_UP_WITHIN_MS = 120_000;
const [AWAY_MS_MIN, AWAY_MS_MAX] = [60_000, 365 * 86_400_000];
const RETRY_AFTER_MS = 500;

export function addWorkers(program: Command): void {
  const workers = program.command("workers").description("list, drain, resume and remove workers");
  const add = (name: string, help: string): Command =>
    withCommon(workers.command(name).description(help)).option(
      "--region <region>",
      "look only in this region (default: all regions)",
    );
  const orSelf = (command: Command): Command =>
    recorded(command)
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
  withEffect(
    withWait(orSelf(add("drain", "stop traffic to a worker by taking its machines out of all endpoint lists"))),
    "skip the countdown on a terminal",
  ).action(drain);
  orSelf(add("resume", "send traffic to a drained or removed worker again"))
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
  recorded(withCommon(withRegion(workers.command("auto-remove"))))
    .description("set how long a worker may be unreachable before its region removes it")
    .argument("<time>", "a duration from 1m to 365d, such as 10m, or `never`")
    .action(inRegion(autoRemove));
}

async function list(options: Flags & { readonly all?: boolean }): Promise<void> {
  const answers = await askRegions(await fleetToRead(options), options, async (client) =>
    client.call(API.listWorkers, { query: { details: true } }),
  );
  if (answers.isAnyMissing) process.exitCode = EXIT.unreachable;
  // Without --all, hide the workers that are gone for good and have left no machines behind.
  const isShown = ({ agent, out, machines }: WorkerState & { readonly machines: number }): boolean =>
    options.all === true ||
    machines > 0 ||
    agent === "running" ||
    !["removed", "evicted", "renamed"].includes(out ?? "");
  const regions = answers.found.map(({ region, answer }) => {
    const { drained = false, auto_remove_seconds = null, details } = answer;
    if (details === undefined) note(`left out ${region}: its agent runs an earlier release`);
    return { region, drained, auto_remove_seconds, workers: (details ?? []).filter(isShown) };
  });
  const rows = regions.flatMap(({ region, workers }) =>
    workers.map((state) => {
      const { worker, agent, out, machines, registrars } = state;
      const hosts = hostsText(state);
      const why = out ?? undefined;
      const trafficText = state.avoided === undefined ? pc.green("yes") : pc.yellow(`avoided: ${state.avoided}`);
      const leases = Object.entries(registrars).map(([name, leaseState]) =>
        leaseState === "running" ? name : pc.red(`${name} (${leaseState})`),
      );
      return [
        region,
        worker,
        hosts === "" ? agent : `${agent} (${hosts})`,
        why === undefined ? trafficText : pc.yellow(`no: ${why}`),
        machines,
        leases.join(" "),
      ];
    }),
  );
  print(options.output, regions, () =>
    renderTable(["region", "worker", "agent", "traffic", "machines", "leases"], rows),
  );
  for (const { region, auto_remove_seconds: seconds } of regions)
    if (seconds !== null) note(pc.dim(`${region} removes workers that stay away for ${seconds} s`));
}

async function drain(name: string | undefined, options: DrainFlags): Promise<void> {
  const worker = nameOrSelf(name, options);
  if (worker === undefined) return drainSelf(options);
  const fleet = await fleetOf(options);
  const { client, path, region, apps = [] } = await findWorker(fleet, worker, options);
  // Without routers, a worker can still check the apps that have other machines in its region.
  const effect = await effectOf(async () => findFleetAgent(fleet).catch(() => client), apps, { region, worker });
  if (options.dryRun === true) return printEffect(options, { region, worker }, effect);
  await warnOfLosses(options, { region, worker }, effect);
  const state = await drainWith(async (how) => client.call(API.drainWorker, { path, ...how }), options);
  print(options.output, { ...state, ...effect }, () => `${printable(worker)} in ${region} is drained\n`);
}

async function drainSelf(options: DrainFlags): Promise<void> {
  const localClient = await ownAgent(options);
  // The effect is checked only for a person. A host that is shutting down has no time to spare, and nobody is there to
  // cancel.
  if (options.dryRun === true || isOnTerminal()) {
    const { self: name = "" } = await localClient.call(API.listWorkers);
    const {
      region,
      worker,
      apps = [],
    } = await localClient.call(API.getWorker, { path: { name }, query: { apps: true } });
    const effect = await effectOf(async () => localClient, apps, { region, worker });
    if (options.dryRun === true) return printEffect(options, { region, worker }, effect);
    await warnOfLosses(options, { region, worker }, effect);
  }
  const state = await drainWith(async (how) => localClient.call(API.drainHost, how), options);
  print(options.output, state, () => `${printable(state.worker)} is drained for its shutdown\n`);
}

async function resume(name: string | undefined, options: Flags & { readonly adopt?: boolean }): Promise<void> {
  const worker = nameOrSelf(name, options);
  // The worker's own agent carries out an adoption, so it is asked first.
  const found =
    worker === undefined ? undefined : await findWorker(await fleetOf(options), worker, options, options.adopt);
  const route = options.adopt === true ? API.adoptMachines : API.resumeWorker;
  const state = await (found?.client.call(route, { path: found.path }) ?? resumeSelf(options));
  const result = state.out === null ? "gets traffic again" : `still gets no traffic: ${state.out}`;
  print(options.output, state, () => `${printable(state.worker)} in ${state.region} ${result}\n`);
}

async function resumeSelf(options: Flags): Promise<WorkerState> {
  for (const deadlineMs = monotonicMs() + AGENT_UP_WITHIN_MS; ; await delay(RETRY_AFTER_MS)) {
    try {
      return await (await ownAgent(options)).call(API.resumeHost);
    } catch (thrown) {
      const { code } = asAppError(thrown);
      // An agent that is starting has no socket yet (`fleet-unknown`), does not respond, or is not ready (503).
      const isStarting = code === "fleet-unknown" || isUnreachable(thrown) || ERRORS[code].http === 503;
      if (!isStarting || monotonicMs() > deadlineMs) throw thrown;
    }
  }
}

async function autoRemove(region: string, time: string, options: CommonOptions): Promise<void> {
  const afterMs = time === "never" ? Infinity : (durationMs(time) ?? 0);
  if (afterMs !== Infinity && (afterMs < AWAY_MS_MIN || afterMs > AWAY_MS_MAX)) {
    throw new AppError("bad-request", "the time must be from 1m to 365d, or `never`", {
      hint: "A shorter time would remove a worker whose agent is only restarted.",
    });
  }
  const agent = await wellConnectedAgent(await fleetOf(options), region);
  const seconds = afterMs === Infinity ? null : Math.ceil(afterMs / 1000);
  const state = await agent.call(API.setAutoRemove, { body: { after_seconds: seconds } });
  const what = seconds === null ? "keeps workers that stay away" : `removes workers that stay away for ${seconds} s`;
  print(options.output, state, () => `${region} ${what}\n`);
}

/** Returns the worker's name, or undefined for `--self`. Throws unless exactly one of the two is given. */
function nameOrSelf(name: string | undefined, { self = false }: Flags): string | undefined {
  const hasOneTarget = self ? name === undefined : name !== undefined && name !== "";
  if (hasOneTarget) return name;
  throw new AppError("bad-request", "the command needs either a worker's name or --self", {
    hint: "`patina workers list` shows the names.",
  });
}

async function ownAgent({ agent }: Flags): Promise<PatinaClient> {
  // Load the user's credentials. The fleet is empty because the agent's cluster is not known yet.
  useCaller({ regions: {}, global: [] }, process.env);
  const client = new PatinaClient(agent ?? localAgent());
  const { cluster = "" } = await client.call(API.getLiveness);
  learnApi(client.url, cluster); // The cluster determines which credential is sent.
  return client;
}
