/** `patina status`: the state of a whole fleet on one screen, and what needs attention. */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, EXIT } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { entranceOf, type Fleet, type FleetAgent, GLOBAL_CLUSTER, isDenied, mapLimited } from "@patina/operator";
import { hostId } from "@patina/security";
import { systemNow } from "@patina/system";
import type { Command } from "commander";
import { pc } from "../colours.js";
import { counted, print, renderTable, seconds } from "../output.js";
import { Namesakes } from "./namesakes.js";
import { type CommonOptions, fleetOf, withCommon } from "./options.js";
import { openedText, pendingRestoreAt } from "./pending-restore.js";
import { agentProblems, type AgentState, readinessOf } from "./status-agents.js";
import { foldRepeats, ownEnding } from "./status-endings.js";
import { type Hearsay, hearsayAt } from "./status-through.js";

type MembersDocument = Answer<typeof API.listMembers>;

const TIMEOUT_MS = 3000;
/** A region that has just started gets the time of one heartbeat, in so many looks. */
const HEARTBEAT_LOOKS_MAX = 12;
const LOOK_EVERY_MS = 500;

interface ClusterState {
  readonly cluster: string;
  readonly agents: number;
  readonly ready: number;
  /** Apps that the region has, or that the index has. Null if no agent answers. */
  readonly apps: number | null;
  /** Since the newest checkpoint, in ms. Null without one. */
  readonly checkpoint_age_ms: number | null;
  /** Neither an agent nor the store tells whether there is a checkpoint. */
  readonly checkpoint_unknown?: true;
  /** The cluster does not show its state to this caller. */
  readonly refused?: true;
  /** Agents that this host cannot reach from outside the fleet's network. They may well run. */
  readonly unreached?: number;
  /** No agent that this host reaches can tell whether they do. */
  readonly ready_unknown?: true;
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
}

export function addStatus(program: Command): void {
  withCommon(
    program.command("status").description("show the state of the whole fleet, and what needs attention"),
  ).action(status);
}

/**
 * Exits with 7 if an agent is down, is not ready or has found a problem, or if a cluster is divided, does not publish, or waits for a
 * member that nobody knows. Warnings alone change nothing.
 */
async function status(options: CommonOptions): Promise<void> {
  const fleet = await fleetOf(options);
  const entrance = entranceOf(fleet);
  const hearsay = entrance && hearsayAt(entrance);
  const states = await Promise.all(
    clustersOf(fleet).map(async ([name, agents]) =>
      hearsay === undefined
        ? stateOf(fleet, name, await mapLimited(agents, readinessOf))
        : stateThrough(fleet, name, agents, hearsay),
    ),
  );
  const silent = await silentRegions(fleet, states);
  const clusters = states.map((it) => ({ ...it, problems: [...it.problems, ...(silent.get(it.cluster) ?? [])] }));
  print(options.output, clusters, () => {
    const rows = clusters.map(
      ({
        cluster,
        agents,
        ready,
        apps,
        checkpoint_age_ms: age,
        refused,
        checkpoint_unknown: isUnknown,
        ready_unknown,
      }) => {
        const count = `${ready_unknown ? "?" : ready} of ${agents}`;
        return [
          cluster,
          (ready_unknown ? pc.yellow : ready === agents ? pc.green : pc.red)(count),
          apps ?? "?",
          age === null ? ((refused ?? isUnknown) === true ? "?" : "none") : `${seconds(age)} ago`,
        ];
      },
    );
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

/** From outside the fleet's network, silence says nothing about an agent. What its peers or the routers see of it does. */
async function stateThrough(
  fleet: Fleet,
  cluster: string,
  agents: readonly FleetAgent[],
  hearsay: Promise<ReadonlyMap<string, Hearsay>>,
): Promise<ClusterState> {
  const states = await mapLimited(agents, readinessOf);
  const reached = states.filter(({ of, readiness }) => readiness !== undefined || of.through !== undefined);
  const own = await stateOf(fleet, cluster, reached);
  const unreached = agents.length - reached.length;
  if (unreached === 0) return own;
  const heard = (await hearsay).get(cluster);
  const source =
    heard === undefined ? "so their state is unknown" : `so their state is as ${entranceOf(fleet)?.name} sees it`;
  const age = own.checkpoint_age_ms ?? heard?.checkpointAgeMs;
  return {
    ...own,
    agents: heard?.agents ?? agents.length,
    ready: heard?.ready ?? own.ready,
    apps: own.apps ?? heard?.apps ?? null,
    checkpoint_age_ms: age ?? null,
    ...(age === undefined && reached.length === 0 && { checkpoint_unknown: true }),
    unreached,
    ...(heard?.ready === undefined && { ready_unknown: true }),
    problems: [...new Set([...own.problems, ...(heard?.problems ?? [])])],
    warnings: [
      ...new Set([...own.warnings, ...(heard?.warnings ?? [])]),
      `${cluster} has ${counted(unreached, "agent")} that this host cannot reach, ${source}`,
    ],
  };
}

async function stateOf(fleet: Fleet, cluster: string, states: readonly AgentState[]): Promise<ClusterState> {
  const agents = states.map(({ of }) => of);
  const up = agents.filter((_, i) => states[i]?.readiness !== undefined);
  // The list of a large region's workers is long, so a healthy region is not asked for it.
  const isWell = states.every(({ readiness, refusal }) => readiness?.ready === true && refusal === undefined);
  const namesakes = isWell || cluster === GLOBAL_CLUSTER ? new Namesakes() : await Namesakes.at(up);
  const problems = agentProblems(cluster, states, namesakes);
  let warnings: string[] = [];
  for (const { agent, readiness } of states) {
    for (const text of readiness?.warnings ?? [])
      (readiness?.problems?.includes(text) === true ? problems : warnings).push(`${cluster} ${agent}: ${text}`);
  }
  const ready = states.filter(({ readiness }) => readiness?.ready === true).length;
  const [apps, { age, refusal }, ofMembers, ofStore, pending] = await Promise.all([
    appsIn(cluster, up),
    checkpointAge(up),
    membershipProblems(cluster, up),
    up.length < agents.length ? askStore(fleet, cluster, up.length === 0) : undefined,
    up[0] && pendingRestoreAt(up[0].api, cluster),
  ]);
  if (pending !== undefined) problems.push(pending);
  problems.push(...ofMembers, ...(ofStore?.problems ?? []));
  warnings = [...foldRepeats(warnings), ...ownEnding(fleet, cluster, warnings), ...(ofStore?.warnings ?? [])];
  const checkpoint = { checkpoint_age_ms: age, ...ofStore?.checkpoint };
  const state = { cluster, agents: agents.length, ready, apps, ...checkpoint, problems, warnings };
  if (refusal === undefined) return state;
  const unchecked = `${cluster} refuses this credential, so only the readiness of its agents is checked: ${refusal}`;
  return { ...state, refused: true, warnings: [...warnings, unchecked] };
}

interface StoreState extends Partial<Pick<ClusterState, "problems" | "warnings">> {
  readonly checkpoint?: Partial<Pick<ClusterState, "checkpoint_age_ms" | "checkpoint_unknown">>;
}

/** An agent that waits for a checkpoint that it can restore opens no port, and leaves its reason in the store. */
async function askStore(fleet: Fleet, cluster: string, isAllDown: boolean): Promise<StoreState> {
  const { storeStandingOf } = await import("@patina/recovery"); // A healthy fleet's status does not load it.
  const standing = await storeStandingOf(fleet, cluster, isAllDown).catch(asAppError);
  if (standing === undefined || standing instanceof AppError) {
    if (!isAllDown) return {};
    const why = `the store of ${cluster} cannot be read from here, so only its agents' logs say whether they wait`;
    return { checkpoint: { checkpoint_unknown: true }, warnings: standing ? [`${why}: ${standing.message}`] : [] };
  }
  const { ageMs, waiting, unstarted } = standing;
  const opened = unstarted && openedText(cluster, { ...unstarted, at: new Date(unstarted.atMs).toISOString() });
  return {
    warnings: opened === undefined ? [] : [`${opened}. Each agent carries it out when it starts`],
    problems: waiting === undefined ? [] : [`${cluster} has agents without data that wait, because ${waiting}`],
    checkpoint: ageMs === undefined ? {} : { checkpoint_age_ms: ageMs },
  };
}

type RegionsDocument = Answer<typeof API.listRegions>;

/** Problems by region, for regions that run but do not publish. The index then lacks their new apps. */
async function silentRegions({ global }: Fleet, states: readonly ClusterState[]): Promise<Map<string, string[]>> {
  const running = new Set(states.filter(({ ready }) => ready > 0).map(({ cluster }) => cluster));
  const ask = async ({ api }: FleetAgent): Promise<RegionsDocument> =>
    new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.listRegions);
  for (let look = 1; running.has(GLOBAL_CLUSTER); look++) {
    const { regions } = await Promise.any(global.map(ask)).catch((): RegionsDocument => ({ regions: [] }));
    const silent = regions.filter(({ region, grade }) => grade !== "fresh" && running.has(region));
    if (silent.length > 0 && look < HEARTBEAT_LOOKS_MAX) {
      await delay(LOOK_EVERY_MS);
      continue;
    }
    const remedy = "Check that its agents reach global.apis; their logs have the reason";
    return new Map(
      silent.map(({ region, ageMs }) => [
        region,
        [`the routers have not heard from ${region} for ${seconds(ageMs)}. ${remedy}`],
      ]),
    );
  }
  return new Map();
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
    const answer = await client.call(API.listRegionApps).catch(() => undefined);
    if (answer !== undefined) return answer.apps.length;
  }
  return null;
}

/** One agent's view is enough: every member of a divided cluster misses the other side. */
async function membershipProblems(cluster: string, up: readonly FleetAgent[]): Promise<string[]> {
  for (const agent of up) {
    const client = new PatinaClient(agent.api, { timeoutMs: TIMEOUT_MS });
    const answer = await client.call(API.listMembers).catch(() => undefined);
    if (answer === undefined) continue;
    const revoked = await revokedIn(cluster, client, answer);
    const others = answer.members.filter((member) => !revoked.includes(member));
    const running = up.filter(({ api }) => revoked.some(isAt(api)) && ![answer.self, ...others].some(isAt(api)));
    return [
      ...running.map(({ name }) => `${cluster} ${name} was revoked, and still runs: stop its agent`),
      ...(await unheardIn(cluster, agent, answer)),
      ...cutsIn(cluster, agent, { ...answer, members: others }, up),
    ];
  }
  return [];
}

type Member = MembersDocument["self"];

function isAt(api: string): (member: Member) => boolean {
  return ({ meta }) => meta.api === api;
}

/** None if the agent is of an earlier release, or the caller may not see revocations. */
async function revokedIn(cluster: string, client: PatinaClient, { members }: MembersDocument): Promise<Member[]> {
  const dead = members.filter(({ state }) => state === "dead");
  if (dead.length === 0) return [];
  const answer = await client.call(API.listRevocations).catch(() => undefined);
  const ids = new Set(answer?.revocations.map(({ id }) => id));
  return dead.filter(({ nodeId }) => ids.has(hostId(cluster, nodeId)));
}

/** Gossip has no address of such members, so they may not be among the fleet's agents. They still keep the cluster from forgetting deletions. */
async function unheardIn(cluster: string, asked: FleetAgent, { unheard = [] }: MembersDocument): Promise<string[]> {
  if (unheard.length === 0) return [];
  const where = cluster === GLOBAL_CLUSTER ? "--global" : `--region ${cluster}`;
  const namesakes = await Namesakes.at([asked]);
  return unheard.map(({ nodeId, worker }) => {
    const name = worker ?? nodeId.slice(0, 8);
    const removal = namesakes.removal(nodeId, cluster) ?? `patina workers remove ${name} ${where}`;
    return `${cluster} waits for ${namesakes.label(name, nodeId)}, which it has not heard from. If that host is gone: ${removal}`;
  });
}

/** Agents that answer this command, although `asked` takes them for dead. A new host may have the address of a dead one. */
function cutsIn(
  cluster: string,
  asked: FleetAgent,
  { self, members }: MembersDocument,
  up: readonly FleetAgent[],
): string[] {
  const apisIn = (isDead: boolean): Set<string> =>
    new Set([self, ...members].filter(({ state }) => (state === "dead") === isDead).map(({ meta }) => meta.api));
  const [dead, others] = [apisIn(true), apisIn(false)];
  const names = up.filter(({ api }) => dead.has(api) && !others.has(api)).map(({ name }) => name);
  if (names.length === 0) return [];
  return [
    `${cluster} is divided: ${asked.name} cannot reach ${names.join(", ")}, so their rows differ. Check the network and the gossip port between them`,
  ];
}

/** `refusal`: why the agents do not tell this caller. */
async function checkpointAge(agents: readonly FleetAgent[]): Promise<{ age: number | null; refusal?: string }> {
  let refusal: string | undefined;
  for (const { api } of agents) {
    const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
    const answer = await client.call(API.listCheckpointNotes).catch(asAppError);
    if (answer instanceof AppError) {
      if (isDenied(answer)) refusal = answer.message;
      continue;
    }
    const taken = answer.notes.filter(({ level }) => level !== "verified").map(({ atMs }) => atMs);
    return { age: taken.length === 0 ? null : Math.max(0, systemNow().wallMs - Math.max(...taken)) };
  }
  return refusal === undefined ? { age: null } : { age: null, refusal };
}
