/**
 * Checks that the agents of one cluster hold the same data, for `patina verify`. Replicas are compared by digest, which
 * is a sum of row hashes. Each table's rows are divided into buckets with their own digests, so a difference is
 * reported by table and bucket.
 *
 * A stored digest misses changes that another program made to the database file. With `--scrub`, every agent therefore
 * first recomputes its digests from its rows, and `--repair` also fixes the buckets that do not match.
 */
import { PatinaClient } from "@patina/api/client";
import { messageOf } from "@patina/base";
import { API } from "@patina/contract";
import type { ScrubFinding } from "@patina/database";
import {
  type AgentDigest,
  type Differences,
  digestsOf,
  type FleetAgent,
  doAllDigestsMatch,
  persistentDifferences,
} from "@patina/operator";
import { pc } from "../colours.js";
import { note } from "../output.js";
import type { CommonOptions } from "./options.js";
import { WorkerHostIndex } from "./worker-host-index.js";

export interface VerifyFlags extends CommonOptions {
  readonly region?: string;
  readonly within: number;
  readonly scrub?: boolean;
  readonly repair?: boolean;
}

export interface ClusterCheck {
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

export async function checkReplicas(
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
