/**
 * Implements `patina verify`, which runs four checks, prints their results, and sets the exit status:
 *
 * 1. All agents of each cluster hold the same data.
 * 2. The global index matches the regions.
 * 3. The regions and the routers reach each other.
 * 4. No move of a machine between regions is unfinished.
 *
 * With `--region`, only the first check runs. Replication takes time, so a check reports only what persists for
 * `--within` seconds.
 */
import { PatinaClient } from "@patina/api/client";
import { EXIT, messageOf, printable } from "@patina/base";
import { API } from "@patina/contract";
import type { ScrubFinding } from "@patina/database";
import {
  type AgentDigest,
  agentsDifferingFromMajority,
  agentsOfCluster,
  type Differences,
  digestsOf,
  type Disconnection,
  doAllDigestsMatch,
  findAgent,
  type Fleet,
  type FleetAgent,
  type IndexCheck,
  isIndexCorrect,
  isUnreachable,
  type MovesFound,
  persistentDifferences,
  persistentDisconnections,
  persistentIndexErrors,
  persistentOpenMoves,
  wholeFleetTargets,
} from "@patina/operator";
import type { Command } from "commander";
import { pc } from "../colours.ts";
import { type CommonOptions, loadFleet, parseSecondsOption, withCommon } from "../options/options.ts";
import { globalOption } from "../options/region-option.ts";
import { note, print, renderTable } from "../output.ts";
import { staleIndexHints } from "../steps/ghosts.ts";
import { movesText } from "../steps/moves-text.ts";
import { WorkerHostIndex } from "../steps/worker-host-index.ts";

/** The default for `--within`. It exceeds the time for which a region delays removing an app from the index. */
const SETTLE_S = 8;

export function addVerify(program: Command): void {
  withCommon(program.command("verify"))
    .option("--region <region>", "check only this region's replicas")
    .addOption(globalOption())
    .option("--all", "check every region and the global tier (the default)")
    .option(
      "--within <seconds>",
      "how long replication may take before a difference counts as an error",
      parseSecondsOption,
      SETTLE_S,
    )
    .option(
      "--scrub",
      "also check every row on every agent, to find changes that other programs made to the database file",
    )
    .option("--repair", "run --scrub, and repair what it finds from the other agents' replicas")
    .action(verify);
}

async function verify(options: VerifyFlags): Promise<void> {
  const fleet = await loadFleet(options);
  const clusters: ClusterCheck[] = [];
  const regions = options.region === undefined ? Object.keys(fleet.regions) : [options.region];
  for (const region of regions) clusters.push(await checkReplicas(region, agentsOfCluster(fleet, region), options));
  let index: IndexCheck | undefined;
  let disconnections: Disconnection[] | undefined;
  let moves: MovesFound | undefined;
  if (options.region === undefined) {
    clusters.push(await checkReplicas("global", fleet.global, options));
    index = await checkIndex(fleet, options);
    if (index !== undefined) disconnections = await persistentDisconnections(fleet, options.within * 1000);
    moves = await persistentOpenMoves(fleet, options.within * 1000);
  }
  print(options.output, { clusters, index, disconnections, moves }, () => {
    const sections = [replicaTable(clusters), replicaDetails(clusters)];
    if (index !== undefined) sections.push(indexText(index, options));
    if (disconnections !== undefined) sections.push(disconnectionsText(disconnections));
    if (moves !== undefined) sections.push(movesText(moves));
    return sections.filter((section) => section !== "").join("\n");
  });
  process.exitCode = exitStatusOf(clusters, index, moves, disconnections);
}

/**
 * Checks the index. Returns undefined for a standalone fleet, which has no index, or if no router responds, which the
 * global tier's rows already show.
 */
async function checkIndex(fleet: Fleet, { within }: VerifyFlags): Promise<IndexCheck | undefined> {
  try {
    const { kind, agents, what } = await wholeFleetTargets(fleet);
    if (kind !== "routers") return undefined;
    return await persistentIndexErrors(fleet, await findAgent(agents, what), within * 1000);
  } catch (thrown) {
    if (!isUnreachable(thrown)) throw thrown;
    note(`the index was not checked: ${messageOf(thrown)}`);
    return undefined;
  }
}

function exitStatusOf(
  clusters: readonly ClusterCheck[],
  index: IndexCheck | undefined,
  moves: MovesFound | undefined,
  disconnections: readonly Disconnection[] = [],
): number {
  if (clusters.some(({ differences }) => differences !== undefined)) return EXIT.findings;
  if (index !== undefined && !isIndexCorrect(index)) return EXIT.findings;
  const scrubs = clusters.flatMap((cluster) => cluster.scrubs ?? []);
  if (scrubs.some(({ findings }) => findings.length > 0)) return EXIT.findings;
  const { open: unfinishedMoves = [], unread: uncheckedRegions = [] } = moves ?? {};
  if (unfinishedMoves.length > 0) return EXIT.findings;

  if (uncheckedRegions.length > 0) return EXIT.unreachable;
  // Nothing wrong was found, so a cluster that is not `equal` has an agent that did not respond.
  if (clusters.some(({ equal }) => !equal)) return EXIT.unreachable;
  if (scrubs.some(({ error }) => error !== undefined)) return EXIT.unreachable;
  if (disconnections.length > 0) return EXIT.findings;
  return EXIT.ok;
}

interface VerifyFlags extends CommonOptions {
  readonly region?: string;
  readonly within: number;
  readonly scrub?: boolean;
  readonly repair?: boolean;
}

interface ClusterCheck {
  readonly cluster: string;
  readonly equal: boolean;
  /** Each agent's digest when first read. During writes, these may differ even though replication is working. */
  readonly agents: readonly AgentDigest[];
  /** Undefined if all responding agents have equal replicas. */
  readonly differences: Differences | undefined;
  readonly scrubs: readonly AgentScrub[] | undefined;
}

interface AgentScrub {
  readonly agent: string;
  readonly findings: readonly ScrubFinding[];
  /** Why the agent was not scrubbed. */
  readonly error?: string;
}

const SCRUB_TIMEOUT_MS = 600_000;

/**
 * A stored digest misses changes that another program made to the database file. With `--scrub`, every agent therefore
 * first recomputes its digests from its rows, and `--repair` also fixes the buckets that do not match.
 */
async function checkReplicas(
  cluster: string,
  agents: readonly FleetAgent[],
  options: VerifyFlags,
): Promise<ClusterCheck> {
  // Scrubs before the digests are compared, since a repair may change them.
  const scrubs = options.scrub === true || options.repair === true ? await scrubAll(agents, options) : undefined;
  const digests = await digestsOf(cluster, agents);
  // `digests` and `scrubs` have one entry per agent, in the order of `agents`. A missing digest means no response.
  const responding = agents.filter((_, i) => digests[i]?.digest !== undefined);
  const differences = await findDifferences(responding, digests, options.within * 1000);

  // A host that an operator has removed is not expected to respond, and is left out of the result.
  const hostIndex =
    responding.length === agents.length ? new WorkerHostIndex() : await WorkerHostIndex.fetchFrom(responding);
  const isExpected = agents.map((it) => responding.includes(it) || !hostIndex.isRemoved(it.api));
  const onlyExpected = <T>(perAgent: readonly T[]): T[] => perAgent.filter((_, i) => isExpected[i]);
  const haveAllResponded = responding.length === onlyExpected(agents).length;
  const equal = haveAllResponded && differences === undefined;
  return { cluster, equal, agents: onlyExpected(digests), differences, scrubs: scrubs && onlyExpected(scrubs) };
}

/** Unequal digests may only be replication lag, so this keeps comparing, and returns the differences that persist. */
async function findDifferences(
  responding: readonly FleetAgent[],
  digests: readonly AgentDigest[],
  withinMs: number,
): Promise<Differences | undefined> {
  const received = digests.filter(({ digest }) => digest !== undefined);
  if (received.length === 0 || doAllDigestsMatch(received)) return undefined;
  const differences = await persistentDifferences(responding, withinMs);
  return differences.buckets.length === 0 ? undefined : differences;
}

/**
 * Scrubs every agent. With `--repair`, also repairs the findings, and returns those that remain after a second scrub.
 */
async function scrubAll(agents: readonly FleetAgent[], { repair }: VerifyFlags): Promise<AgentScrub[]> {
  const scrubs = await Promise.all(agents.map(scrub));
  if (repair !== true) return scrubs;
  for (const [i, agent] of agents.entries()) {
    const { findings = [] } = scrubs[i] ?? {};
    if (findings.length === 0) continue;
    for (const finding of findings) await repairBucket(agent, finding);
    scrubs[i] = await scrub(agent);
  }
  return scrubs;
}

async function scrub({ name, api }: FleetAgent): Promise<AgentScrub> {
  try {
    const client = new PatinaClient(api, { timeoutMs: SCRUB_TIMEOUT_MS });
    const { findings } = await client.call(API.scrub);
    return { agent: name, findings };
  } catch (thrown) {
    note(`${name} was not scrubbed: ${messageOf(thrown)}`);
    return { agent: name, findings: [], error: messageOf(thrown) };
  }
}

async function repairBucket({ name, api }: FleetAgent, { table, bucket }: ScrubFinding): Promise<void> {
  const client = new PatinaClient(api, { timeoutMs: SCRUB_TIMEOUT_MS });
  const body = { table, bucket };
  const { repaired, unresolved } = await client.call(API.repairBucket, { body });
  const rest = unresolved === 0 ? "" : pc.red(`, ${unresolved} that no peer has`);
  note(`${name}: ${table}, bucket ${bucket}: ${repaired} rows repaired${rest}`);
}

/** The maximum number of differing buckets or disconnections in text output. JSON output has all of them. */
const SHOWN_MAX = 10;
const REMEDY =
  "--repair fixes rows that another program changed in the file. Rebuild an agent that still differs: ops/runbooks/lost-node.md";

function replicaTable(clusters: readonly ClusterCheck[]): string {
  return renderTable(["cluster", "agent", "state", "digest", "gaps", "quarantined"], clusters.flatMap(agentRows));
}

function agentRows(check: ClusterCheck): unknown[][] {
  const verdict = check.differences === undefined ? pc.green("equal") : pc.red("differs");
  const hidesDigests = isChanging(check);
  return check.agents.map(({ agent, digest, gaps, quarantined }) => {
    const state = digest === undefined ? pc.red("no answer") : verdict;
    const digestText = digest && (hidesDigests ? "(changing)" : digest.slice(0, 16));
    return [check.cluster, agent, state, digestText, gaps, quarantined];
  });
}

/**
 * Whether the digests differed only because writes were still replicating. They are then hidden, since they would seem
 * to contradict the verdict "equal".
 */
function isChanging({ agents, differences }: ClusterCheck): boolean {
  return differences === undefined && new Set(agents.flatMap(({ digest }) => digest ?? [])).size > 1;
}

function replicaDetails(clusters: readonly ClusterCheck[]): string {
  const changing = clusters.filter(isChanging).map(({ cluster }) => changingText(cluster));
  const findings = clusters.flatMap((cluster) => [...differenceTexts(cluster), ...scrubTexts(cluster)]);
  return [...changing, ...findings].join("");
}

function changingText(cluster: string): string {
  return `${cluster}: writes arrived during the check, so there is no single digest. No difference between the replicas persisted.\n`;
}

function differenceTexts({ cluster, differences }: ClusterCheck): string[] {
  if (differences === undefined) return [];
  const shown = differences.buckets.slice(0, SHOWN_MAX).map(({ table, bucket, sums }) => {
    const each = Object.entries(sums).map(([agent, sum]) => `${agent} ${sum?.slice(0, 8) ?? "none"}`);
    return `${cluster}: ${pc.red(`${table}, bucket ${bucket} differs`)}: ${each.join(", ")}\n`;
  });
  const lines = [...shown, ...more(differences.buckets.length)];
  // `sameHoldings` means that all agents have received the same transactions, so lag cannot explain the difference.
  if (!differences.sameHoldings) {
    lines.push(`${cluster}: ${pc.yellow("not all versions are everywhere yet")}: this may only be replication lag\n`);
    return lines;
  }
  const outliers = agentsDifferingFromMajority(differences);
  if (outliers.length > 0)
    lines.push(`${cluster}: ${pc.yellow(`different from the majority: ${outliers.join(", ")}`)}: ${REMEDY}\n`);
  return lines;
}

function scrubTexts({ cluster, scrubs = [] }: ClusterCheck): string[] {
  return scrubs.flatMap(({ agent, findings, error }) => {
    if (error !== undefined) return [];
    if (findings.length === 0) return [`${cluster}: ${agent}: ${pc.green("every row matches its digest")}\n`];
    const shown = findings.slice(0, SHOWN_MAX).map(({ table, bucket, expected, found }) => {
      const sums = `expected ${expected.slice(0, 8)}, found ${found.slice(0, 8)}`;
      return `${cluster}: ${agent}: ${pc.red(`${table}, bucket ${bucket}: rows do not match their digest`)}: ${sums}\n`;
    });
    return [...shown, ...more(findings.length)];
  });
}

function more(count: number): string[] {
  return count > SHOWN_MAX ? [pc.dim(`  and ${count - SHOWN_MAX} more: -o json has all of them\n`)] : [];
}

/** A ghost is an index entry for an app that the region does not have. A missing entry is the opposite. */
function indexText(index: IndexCheck, flags: VerifyFlags): string {
  const { apps, ghosts, missing } = index;
  if (isIndexCorrect(index)) return `index: ${apps} apps, ${pc.green("exactly what the regions have")}\n`;
  const counts = pc.red(`${ghosts.length} ghosts, ${missing.length} missing`);
  const examples = [...ghosts, ...missing].slice(0, 10).map(printable).join(" ");
  return `index: ${counts}: ${examples}\n${staleIndexHints(index, flags).join("")}`;
}

function disconnectionsText(disconnections: readonly Disconnection[]): string {
  if (disconnections.length === 0) return "";
  const lines = disconnections.slice(0, SHOWN_MAX).map(({ region, agent, reason }) => {
    const texts = {
      "no-heartbeat": `the router ${agent} gets no heartbeats from ${region}`,
      "region-unreachable": `the router ${agent} cannot reach ${region}`,
      "no-router-known": `the worker ${agent} of ${region} knows no router`,
      "routers-unreachable": `the worker ${agent} of ${region} cannot reach any router`,
    };
    return `  ${printable(texts[reason])}\n`;
  });
  if (disconnections.length > SHOWN_MAX) lines.push(`  and ${disconnections.length - SHOWN_MAX} more\n`);
  const remedy =
    "If you have added or replaced hosts, run `patina fleet renew --ssh`. Otherwise, check the network between them.";
  return `${pc.red("regions and routers do not all reach each other:")}\n${lines.join("")}${remedy}\n`;
}
