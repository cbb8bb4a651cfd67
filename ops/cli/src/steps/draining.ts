/**
 * Holds the steps that `patina workers drain` and `patina region drain` share. A drain needs time to reach every agent.
 * This file chooses a well-connected agent to record the drain, and implements `--wait`, which polls until no agent
 * lists the machines any more.
 */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { AppError, messageOf } from "@patina/base";
import { type Answer, type API, DRAIN_WAIT_MS_MAX } from "@patina/contract";
import {
  agentsOf,
  findRegionAgent,
  type Fleet,
  hasAppliedDrain,
  mapLimited,
  rankByFitness,
  rememberPeersOf,
} from "@patina/operator";
import { monotonicMs } from "@patina/system";
import { type Command, Option } from "commander";
import { pc } from "../colours.ts";
import { parseDurationOption } from "../options/options.ts";
import { note } from "../output.ts";

export interface WaitFlags {
  readonly wait?: boolean;
  readonly grace: number;
  readonly timeout: number;
}

/**
 * How far a drain has spread, according to the agent that recorded it:
 *
 * - `listing` has the agents that still list the machines.
 * - `unasked` has the reasons why some agents could not be checked.
 * - `silent` has the members that this agent considers dead, and the path at which to ask them about the drain.
 * - `unconfirmed` is set if no router has confirmed the drain.
 */
type Progress = Pick<Answer<typeof API.drainRegion>, "listing" | "unasked" | "silent" | "unconfirmed">;

/** Sends the drain request with the given options. It is called repeatedly while waiting. */
type SendDrain<T> = (options: {
  readonly query?: { readonly wait_ms: number };
  readonly timeoutMs?: number;
}) => Promise<T>;

/** This must exceed the 15 s for which a restarted agent delays writes if it finds no peer. */
const REQUEST_TIMEOUT_MS = 30_000;
/** This is longer than DNS caches, and proxies that are configured as in the manual, keep an endpoint. */
const GRACE_MS = 10_000;
const TIMEOUT_MS = 60_000;
const PROBE_TIMEOUT_MS = 2000;
const RETRY_AFTER_MS = 1000;

export function withWait(command: Command): Command {
  const time = (flags: string, help: string, ms: number): Option =>
    new Option(flags, help).argParser(parseDurationOption).default(ms, `${ms / 1000}s`);
  return command
    .option("--wait", "wait until the machines have left all endpoint lists and the grace period has passed")
    .addOption(time("--grace <time>", "with --wait: extra time for DNS caches and proxies to update", GRACE_MS))
    .addOption(
      time("--timeout <time>", "with --wait: fail if the machines are still listed after this time", TIMEOUT_MS),
    );
}

/**
 * Says whether to try the affected worker's own agent first. By default it is tried last, because it may be about to
 * fail.
 */
export interface OwnAgent {
  readonly worker: string;
  readonly isFirst?: boolean | undefined;
}

/**
 * Returns an agent that can reach most of its region, so that a change made there replicates widely. Prefers one whose
 * replica is current and writable, and falls back to any reachable agent.
 */
export async function wellConnectedAgent(fleet: Fleet, region: string, ownAgent?: OwnAgent): Promise<PatinaClient> {
  const rankOf = (name: string): number => {
    if (name !== ownAgent?.worker) return 0;
    return ownAgent.isFirst === true ? -1 : 1;
  };
  const agents = agentsOf(fleet, region).toSorted((a, b) => rankOf(a.name) - rankOf(b.name));
  // Asking one at a time avoids waiting for a dead host when an earlier one is fit.
  const [best] = await rankByFitness(agents, { atOnce: 1 });
  const api = best?.isConnected === true ? best.agent.api : (await findRegionAgent(fleet, region)).url;
  return new PatinaClient(api, { timeoutMs: REQUEST_TIMEOUT_MS });
}

/**
 * Directly queries the agents in `silent`, because the host that runs this command may still reach them. Returns
 * those that still list the machines (`listing`), and the errors of failed requests.
 */
async function queryPartitionedAgents({ silent }: Progress): Promise<{ listing: string[]; errors: string[] }> {
  const found = { listing: [] as string[], errors: [] as string[] };
  await mapLimited(silent?.apis ?? [], async (api) => {
    try {
      const client = new PatinaClient(api, { timeoutMs: PROBE_TIMEOUT_MS });
      if (!(await hasAppliedDrain(client, silent?.path ?? ""))) found.listing.push(api);
    } catch (thrown) {
      found.errors.push(messageOf(thrown));
    }
  });
  return found;
}

/**
 * With `--wait`, throws `not-ready` if an agent still lists the machines after the timeout. Unreachable agents cause
 * only a warning, so that hosts can shut down even during a router outage.
 */
export async function drainAndWaitIfAsked<T extends Progress>(
  agent: PatinaClient,
  sendDrain: SendDrain<T>,
  flags: WaitFlags,
): Promise<T> {
  if (flags.wait !== true) return sendDrain({});
  const deadlineMs = monotonicMs() + flags.timeout;
  let stillListing: string[];
  do {
    // Each request is a long poll, which the API limits to DRAIN_WAIT_MS_MAX.
    const remainingMs = Math.max(1, deadlineMs - monotonicMs());
    const waitMs = Math.ceil(Math.min(DRAIN_WAIT_MS_MAX, remainingMs));
    const progress = await sendDrain({ query: { wait_ms: waitMs }, timeoutMs: waitMs + REQUEST_TIMEOUT_MS });
    rememberPeersOf(agent.url, progress.silent?.apis ?? []);
    const partitioned = await queryPartitionedAgents(progress);
    stillListing = [...(progress.listing ?? []), ...partitioned.listing];
    if (stillListing.length === 0) {
      warnIfUnconfirmed(progress, partitioned.errors);
      await delay(flags.grace);
      return progress;
    }
    await delay(RETRY_AFTER_MS);
  } while (monotonicMs() < deadlineMs);
  throw new AppError(
    "not-ready",
    `the drain is recorded, but these agents still list the machines: ${stillListing.join(", ")}`,
    { hint: "Run `patina status`. These agents may be behind a network partition." },
  );
}

function warnIfUnconfirmed({ unasked = [], unconfirmed }: Progress, queryErrors: readonly string[]): void {
  for (const reason of [...unasked, ...queryErrors]) note(`${pc.yellow("not confirmed")} ${reason}`);
  if (unconfirmed === true)
    note(`${pc.yellow("warning")} no router has confirmed the drain, so other regions may still list the machines`);
}
