/**
 * Implements `patina workers drain` and `patina workers resume`. An operator names the worker. With `--self`, a host
 * does this for itself at shutdown and boot, through its local agent.
 *
 * Before a drain, the command works out its `effect` on the worker's apps, and warns of apps that run nowhere else.
 */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, ERRORS, printable } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import {
  findFleetAgent,
  isUnreachable,
  nameClusterOfDefaultToken,
  rememberClusterOfUrl,
  useCaller,
} from "@patina/operator";
import { monotonicMs } from "@patina/system";
import { localAgent } from "../../contexts/local-agent.ts";
import { isOnTerminal } from "../../operations/destructive.ts";
import { setTargetFleet } from "../../operations/target-fleet.ts";
import { type CommonOptions, loadFleet } from "../../options/options.ts";
import { print } from "../../output.ts";
import { type EffectFlags, predictDrainEffect, printEffect, warnOfLosses } from "../../steps/drain-effect.ts";
import { drainAndWaitIfAsked, type WaitFlags } from "../../steps/draining.ts";
import { localAppsForPreview } from "../../steps/local-app-losses.ts";
import { findWorker } from "./find-worker.ts";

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
const RETRY_AFTER_MS = 500;

export async function drain(name: string | undefined, options: DrainFlags): Promise<void> {
  const worker = nameOrSelf(name, options);
  if (worker === undefined) return drainSelf(options);
  const fleet = await loadFleet(options);
  const { client, path, region, apps = [] } = await findWorker(fleet, worker, options);
  // Without routers, a worker can still check the apps that have other machines in its region.
  const find = async () => findFleetAgent(fleet).catch(() => client);
  const effect = await predictDrainEffect({ find, localApps: [await localAppsForPreview(client)] }, apps, {
    region,
    worker,
  });
  if (options.dryRun === true) return printEffect(options, { region, worker }, effect);
  await warnOfLosses(options, { region, worker }, effect);
  const state = await drainAndWaitIfAsked(
    client,
    async (how) => client.call(API.drainWorker, { path, ...how }),
    options,
  );
  print(options.output, { ...state, ...effect }, () => `${printable(worker)} in ${region} is drained\n`);
}

async function drainSelf(options: DrainFlags): Promise<void> {
  const localClient = await connectToLocalAgent(options);
  // The effect is checked only for a person. A host that is shutting down has no time to spare, and nobody is there to
  // cancel.
  if (options.dryRun === true || isOnTerminal()) {
    const { self: name = "" } = await localClient.call(API.listWorkers);
    const {
      region,
      worker,
      apps = [],
    } = await localClient.call(API.getWorker, { path: { name }, query: { apps: true } });
    const sources = { find: async () => localClient, localApps: [await localAppsForPreview(localClient)] };
    const effect = await predictDrainEffect(sources, apps, { region, worker });
    if (options.dryRun === true) return printEffect(options, { region, worker }, effect);
    setTargetFleet("the one that this host belongs to");
    await warnOfLosses(options, { region, worker }, effect);
  }
  const state = await drainAndWaitIfAsked(localClient, async (how) => localClient.call(API.drainHost, how), options);
  print(options.output, state, () => `${printable(state.worker)} is drained for its shutdown\n`);
}

export async function resume(name: string | undefined, options: Flags & { readonly adopt?: boolean }): Promise<void> {
  const worker = nameOrSelf(name, options);
  const state = await (worker === undefined ? resumeSelf(options) : resumeNamed(worker, options));
  const result = state.out === null ? "gets traffic again" : `still gets no traffic: ${state.out}`;
  print(options.output, state, () => `${printable(state.worker)} in ${state.region} ${result}\n`);
}

/** With `--adopt`, the worker instead takes over the machines of the former host that had its name. */
async function resumeNamed(worker: string, options: Flags & { readonly adopt?: boolean }): Promise<WorkerState> {
  // The worker's own agent carries out an adoption, so it is asked first.
  const prefersOwnAgent = options.adopt;
  const { client, path } = await findWorker(await loadFleet(options), worker, options, prefersOwnAgent);
  return client.call(options.adopt === true ? API.adoptMachines : API.resumeWorker, { path });
}

async function resumeSelf(options: Flags): Promise<WorkerState> {
  const deadlineMs = monotonicMs() + AGENT_UP_WITHIN_MS;
  for (;;) {
    try {
      return await (await connectToLocalAgent(options)).call(API.resumeHost);
    } catch (thrown) {
      const { code } = asAppError(thrown);
      // An agent that is starting has no socket yet (`fleet-unknown`), does not respond, or is not ready (503).
      const isStarting = code === "fleet-unknown" || isUnreachable(thrown) || ERRORS[code].http === 503;
      if (!isStarting || monotonicMs() > deadlineMs) throw thrown;
    }
    await delay(RETRY_AFTER_MS);
  }
}

/** Returns the worker's name, or undefined for `--self`. Throws unless exactly one of the two is given. */
function nameOrSelf(name: string | undefined, { self = false }: Flags): string | undefined {
  const hasOneTarget = self ? name === undefined : name !== undefined && name !== "";
  if (hasOneTarget) return name;
  throw new AppError("bad-request", "the command needs either a worker's name or --self", {
    hint: "`patina workers list` shows the names.",
  });
}

async function connectToLocalAgent({ agent }: Flags): Promise<PatinaClient> {
  const client = new PatinaClient(agent ?? localAgent());
  // Load the user's credentials. The fleet is empty because the agent's cluster is not known yet.
  useCaller({ regions: {}, global: [] }, process.env, client.url);
  const { cluster } = await client.call(API.getLiveness);
  rememberClusterOfUrl(client.url, cluster); // The cluster determines which credential is sent.
  nameClusterOfDefaultToken(cluster);
  return client;
}
