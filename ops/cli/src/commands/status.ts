/** `patina status`: the state of a whole fleet on one screen, and what needs attention. */
import { PatinaClient } from "@patina/api/client";
import { EXIT } from "@patina/base";
import { type Fleet, type FleetAgent, GLOBAL_CLUSTER, mapLimited } from "@patina/fleet";
import { systemNow } from "@patina/system";
import type { Command } from "commander";
import { pc } from "../colours.js";
import { print, renderTable, seconds } from "../output.js";
import type { MembersDocument } from "./members-document.js";
import { type CommonOptions, fleetOf, withCommon } from "./options.js";

const TIMEOUT_MS = 3000;

interface Readiness {
  readonly ready: boolean;
  readonly reasons?: readonly string[];
  readonly warnings?: readonly string[];
  /** Some of the warnings. */
  readonly problems?: readonly string[];
}

interface AgentState {
  readonly agent: string;
  /** Undefined if the agent does not answer. */
  readonly readiness: Readiness | undefined;
}

interface ClusterState {
  readonly cluster: string;
  readonly agents: number;
  readonly ready: number;
  /** Apps that the region has, or that the index has. Null if no agent answers. */
  readonly apps: number | null;
  /** Since the newest checkpoint, in ms. Null without one. */
  readonly checkpoint_age_ms: number | null;
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
}

export function addStatus(program: Command): void {
  withCommon(
    program.command("status").description("show the state of the whole fleet, and what needs attention"),
  ).action(status);
}

/** Exits with 7 if an agent is down, is not ready or has put rows aside, or a cluster waits for a member that nobody knows. Warnings alone change nothing. */
async function status(options: CommonOptions): Promise<void> {
  const fleet = await fleetOf(options);
  const clusters = await Promise.all(clustersOf(fleet).map(async ([name, agents]) => stateOf(name, agents)));
  print(options.output, clusters, () => {
    const rows = clusters.map(({ cluster, agents, ready, apps, checkpoint_age_ms: age }) => {
      const count = `${ready} of ${agents}`;
      return [
        cluster,
        ready === agents ? pc.green(count) : pc.red(count),
        apps ?? "?",
        age === null ? "none" : `${seconds(age)} ago`,
      ];
    });
    const lines = clusters.flatMap(({ problems, warnings }) => [
      ...problems.map((text) => `${pc.red("problem")}  ${text}\n`),
      ...warnings.map((text) => `${pc.yellow("warning")}  ${text}\n`),
    ]);
    const table = renderTable(["cluster", "agents ready", "apps", "checkpoint"], rows);
    return lines.length === 0 ? table : `${table}\n${lines.join("")}`;
  });
  if (clusters.some(({ problems }) => problems.length > 0)) process.exitCode = EXIT.findings;
}

function clustersOf({ regions, global }: Fleet): [string, readonly FleetAgent[]][] {
  return [...Object.entries(regions), [GLOBAL_CLUSTER, global]];
}

async function stateOf(cluster: string, agents: readonly FleetAgent[]): Promise<ClusterState> {
  const states = await mapLimited(agents, readinessOf);
  const up = agents.filter((_, i) => states[i]?.readiness !== undefined);
  const problems = states.flatMap(({ agent, readiness }) => {
    if (readiness === undefined) return [`${cluster} ${agent} does not answer`];
    return readiness.ready
      ? []
      : [`${cluster} ${agent} is not ready: ${readiness.reasons?.join("; ") ?? "no reason given"}`];
  });
  const warnings: string[] = [];
  for (const { agent, readiness } of states) {
    for (const text of readiness?.warnings ?? [])
      (readiness?.problems?.includes(text) === true ? problems : warnings).push(`${cluster} ${agent}: ${text}`);
  }
  const ready = states.filter(({ readiness }) => readiness?.ready === true).length;
  const [apps, age, unheard] = await Promise.all([appsIn(cluster, up), checkpointAgeMs(up), unheardIn(cluster, up)]);
  problems.push(...unheard);
  return { cluster, agents: agents.length, ready, apps, checkpoint_age_ms: age, problems, warnings };
}

async function readinessOf({ name, api }: FleetAgent): Promise<AgentState> {
  const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
  const readiness = await client.request<Readiness>("/readyz", { accept: [503] }).catch(() => undefined);
  return { agent: name, readiness };
}

/** The sum of the regions' apps would count an app in two regions twice, so the index is asked for its own number. */
async function appsIn(cluster: string, agents: readonly FleetAgent[]): Promise<number | null> {
  const metric = cluster === GLOBAL_CLUSTER ? /^patina_map_apps (\d+)$/m : undefined;
  for (const { api } of agents) {
    const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
    if (metric !== undefined) {
      const found = metric.exec(await client.text("/metrics").catch(() => ""))?.[1];
      if (found !== undefined) return Number(found);
      continue;
    }
    const answer = await client.request<{ apps: unknown[] }>("/v1/apps").catch(() => undefined);
    if (answer !== undefined) return answer.apps.length;
  }
  return null;
}

/** Gossip has no address of such members, so they may not be among the fleet's agents. They still keep the cluster from forgetting deletions. */
async function unheardIn(cluster: string, agents: readonly FleetAgent[]): Promise<string[]> {
  const where = cluster === GLOBAL_CLUSTER ? "--global" : `--region ${cluster}`;
  for (const { api } of agents) {
    const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
    const answer = await client.request<MembersDocument>("/v1/members").catch(() => undefined);
    if (answer === undefined) continue;
    return (answer.unheard ?? []).map(({ nodeId, worker }) => {
      const node = nodeId.slice(0, 8);
      return `${cluster} waits for ${worker ?? node}, which it has not heard from. If that host is gone: patina members evict ${node} ${where}`;
    });
  }
  return [];
}

async function checkpointAgeMs(agents: readonly FleetAgent[]): Promise<number | null> {
  for (const { api } of agents) {
    const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
    const answer = await client
      .request<{ notes: { level: string; atMs: number }[] }>("/v1/checkpoint-notes")
      .catch(() => undefined);
    if (answer === undefined) continue;
    const taken = answer.notes.filter(({ level }) => level !== "verified").map(({ atMs }) => atMs);
    return taken.length === 0 ? null : Math.max(0, systemNow().wallMs - Math.max(...taken));
  }
  return null;
}
