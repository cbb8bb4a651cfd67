/**
 * Implements `patina verify`, which checks that all agents of each cluster hold the same data, that the global index
 * matches the regions, and that no machine move between regions is unfinished. Replicas are compared by digest, which
 * is a sum of row hashes. Each table's rows are divided into buckets with their own digests, so a difference is
 * reported by table and bucket.
 *
 * `--scrub` makes every agent recompute its digests from its rows, and `--repair` also fixes the buckets that do not
 * match.
 */
import { PatinaClient } from "@patina/api/client";
import { messageOf, EXIT, printable } from "@patina/base";
import { API } from "@patina/contract";
import {
  type AgentDigest,
  agentsOfCluster,
  agentsDifferingFromMajority,
  type Differences,
  digestsOf,
  findAgent,
  type Fleet,
  type FleetAgent,
  type IndexCheck,
  isEqual,
  isIndexCorrect,
  isUnreachable,
  wholeFleetTargets,
  persistentDifferences,
  persistentIndexErrors,
  persistentOpenMoves,
  type MovesFound,
} from "@patina/operator";
import type { ScrubFinding } from "@patina/database";
import type { Command } from "commander";
import { pc } from "../colours.js";
import { note, print, renderTable } from "../output.js";
import { ghostRemedies } from "./ghosts.js";
import { movesText } from "./moves-text.js";
import { WorkerHostIndex } from "./worker-host-index.js";
import { type CommonOptions, fleetOf, secondsIn, withCommon } from "./options.js";
import { globalOption } from "./region-option.js";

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

/** The default for `--within`. It exceeds the time for which a region delays removing an app from the index. */
const SETTLE_S = 8;
const SCRUB_TIMEOUT_MS = 600_000;
/** The maximum number of differing buckets in text output. JSON output has all of them. */
const SHOWN_MAX = 10;
const REMEDY =
  "--repair fixes rows that another program changed in the file. Rebuild an agent that still differs: ops/runbooks/lost-node.md";

export function addVerify(program: Command): void {
  withCommon(
    program
      .command("verify")
      .description(
        "check that replicas agree, that the index matches the regions, and that no machine move is unfinished",
      ),
  )
    .option("--region <region>", "check only this region's replicas")
    .addOption(globalOption())
    .option("--all", "check every region and the global tier (the default)")
    .option(
      "--within <seconds>",
      "how long replication may take before a difference counts as an error",
      secondsIn,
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
  const fleet = await fleetOf(options);
  const clusters: ClusterCheck[] = [];
  const regions = options.region === undefined ? Object.keys(fleet.regions) : [options.region];
  for (const region of regions) clusters.push(await check(region, agentsOfCluster(fleet, region), options));
  if (options.region === undefined) clusters.push(await check("global", fleet.global, options));
  const index = options.region === undefined ? await indexOf(fleet, options) : undefined;
  const moves = options.region === undefined ? await persistentOpenMoves(fleet, options.within * 1000) : undefined;

  print(options.output, { clusters, index, moves }, () => {
    const changing = clusters.filter(isChanging).map(({ cluster }) => cluster);
    const rows = clusters.flatMap(({ cluster, differences, agents }) =>
      agents.map(({ agent, digest, gaps, quarantined }) => {
        const compared = differences === undefined ? pc.green("equal") : pc.red("differs");
        const verdict = digest === undefined ? pc.red("no answer") : compared;
        return [
          cluster,
          agent,
          verdict,
          digest && (changing.includes(cluster) ? "(changing)" : digest.slice(0, 16)),
          gaps,
          quarantined,
        ];
      }),
    );
    const table = renderTable(["cluster", "agent", "state", "digest", "gaps", "quarantined"], rows);
    const found = clusters.flatMap((cluster) => [...differenceTexts(cluster), ...scrubTexts(cluster)]).join("");
    const parts = [
      table,
      changing.map(changingText).join("") + found,
      index && indexText(index, options),
      moves && movesText(moves),
    ];
    return parts.filter((part) => part !== undefined && part !== "").join("\n");
  });
  process.exitCode = exitStatusOf(clusters, index, moves);
}

/**
 * Whether the digests differed only because writes were still replicating. They are then hidden, since they would seem
 * to contradict the verdict "equal".
 */
function isChanging({ agents, differences }: ClusterCheck): boolean {
  return differences === undefined && new Set(agents.flatMap(({ digest }) => digest ?? [])).size > 1;
}

function changingText(cluster: string): string {
  return `${cluster}: writes arrived during the check, so there is no single digest. No difference between the replicas persisted.\n`;
}

/**
 * Checks the index. Returns undefined for a standalone fleet, which has no index, or if no router responds, which the
 * global tier's rows already show.
 */
async function indexOf(fleet: Fleet, { within }: VerifyFlags): Promise<IndexCheck | undefined> {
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

async function check(cluster: string, agents: readonly FleetAgent[], options: VerifyFlags): Promise<ClusterCheck> {
  // Scrubs before the digests are compared, since a repair may change them.
  const scrubs = options.scrub === true || options.repair === true ? await scrubAll(agents, options) : undefined;
  const digests = await digestsOf(cluster, agents);
  // `digests` and `scrubs` have one entry per agent, in the order of `agents`. A missing digest means no response.
  const answers = digests.filter(({ digest }) => digest !== undefined);
  const answering = agents.filter((_, i) => digests[i]?.digest !== undefined);
  const isSettled = answers.length === 0 || isEqual(answers);
  // Unequal digests may only be replication lag, so keep comparing for a while to see which differences persist.
  const found = isSettled ? undefined : await persistentDifferences(answering, options.within * 1000);
  const differences = found?.buckets.length === 0 ? undefined : found;
  // A host that an operator has removed is not expected to respond, and is left out of the result.
  const hostIndex = answering.length === agents.length ? new WorkerHostIndex() : await WorkerHostIndex.at(answering);
  const isExpected = agents.map((it) => answering.includes(it) || !hostIndex.isRemoved(it.api));
  const onlyExpected = <T>(perAgent: readonly T[]): T[] => perAgent.filter((_, i) => isExpected[i]);
  const equal = answers.length === onlyExpected(agents).length && differences === undefined;
  return { cluster, equal, agents: onlyExpected(digests), differences, scrubs: scrubs && onlyExpected(scrubs) };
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

async function repairBucket({ name, api }: FleetAgent, { table, bucket }: ScrubFinding): Promise<void> {
  const client = new PatinaClient(api, { timeoutMs: SCRUB_TIMEOUT_MS });
  const body = { table, bucket };
  const { repaired, unresolved } = await client.call(API.repairBucket, { body });
  const rest = unresolved === 0 ? "" : pc.red(`, ${unresolved} that no peer has`);
  note(`${name}: ${table}, bucket ${bucket}: ${repaired} rows repaired${rest}`);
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

function exitStatusOf(
  clusters: readonly ClusterCheck[],
  index: IndexCheck | undefined,
  moves: MovesFound | undefined,
): number {
  const differs = clusters.some(({ differences }) => differences !== undefined);
  const isWrong = index !== undefined && !isIndexCorrect(index);
  const scrubs = clusters.flatMap((cluster) => cluster.scrubs ?? []);
  if (differs || isWrong || scrubs.some(({ findings }) => findings.length > 0)) return EXIT.findings;
  const { open = [], unread = [] } = moves ?? {};
  if (open.length > 0) return EXIT.findings;
  // Nothing wrong was found, so a cluster that is not `equal` has an agent that did not respond. `unread` lists the
  // regions whose moves could not be checked.
  const isPartial =
    unread.length > 0 || clusters.some(({ equal }) => !equal) || scrubs.some(({ error }) => error !== undefined);
  return isPartial ? EXIT.unreachable : EXIT.ok;
}

function differenceTexts({ cluster, differences }: ClusterCheck): string[] {
  if (differences === undefined) return [];
  const shown = differences.buckets.slice(0, SHOWN_MAX).map(({ table, bucket, sums }) => {
    const each = Object.entries(sums).map(([agent, sum]) => `${agent} ${sum?.slice(0, 8) ?? "none"}`);
    return `${cluster}: ${pc.red(`${table}, bucket ${bucket} differs`)}: ${each.join(", ")}\n`;
  });
  // `sameHoldings` means that all agents have received the same transactions, so lag cannot explain the difference.
  const lag = differences.sameHoldings
    ? []
    : [`${cluster}: ${pc.yellow("not all versions are everywhere yet")}: this may only be replication lag\n`];
  const outliers = differences.sameHoldings ? agentsDifferingFromMajority(differences) : [];
  const remedy =
    outliers.length === 0
      ? []
      : [`${cluster}: ${pc.yellow(`different from the majority: ${outliers.join(", ")}`)}: ${REMEDY}\n`];
  return [...shown, ...more(differences.buckets.length), ...lag, ...remedy];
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

function indexText(index: IndexCheck, flags: VerifyFlags): string {
  const { apps, ghosts, missing } = index;
  if (isIndexCorrect(index)) return `index: ${apps} apps, ${pc.green("exactly what the regions have")}\n`;
  return `index: ${pc.red(`${ghosts.length} ghosts, ${missing.length} missing`)}: ${[...ghosts, ...missing].slice(0, 10).map(printable).join(" ")}\n${ghostRemedies(index, flags).join("")}`;
}
