/**
 * Locates the differences between a cluster's replicas, for `patina verify`. Agents keep a digest (a sum of row hashes)
 * for each table, and for each bucket into which the table's rows are divided. An agent's "holdings" are the
 * transactions that it has received. Replicas with different holdings may just be lagging, so their differences are
 * reported only if they persist.
 */
import { PatinaClient } from "@patina/api/client";
import { isMajority, must } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import type { FleetAgent } from "./fleet-file.ts";
import { persistentFindings } from "./repeated-check.ts";

type Report = Answer<typeof API.getDigest>;

export interface DifferingBucket {
  readonly table: string;
  readonly bucket: number;
  /** Each agent's digest of this bucket, or null if the agent has none. */
  readonly sums: Readonly<Record<string, string | null>>;
}

export interface Differences {
  /** False if an agent lacked transactions that another one held: the difference may only be replication lag. */
  readonly sameHoldings: boolean;
  readonly buckets: readonly DifferingBucket[];
}

const TIMEOUT_MS = 3000;

/**
 * Returns no buckets if the replicas are equal. A difference between agents with the same holdings is reported at once,
 * and any other only after it has lasted for `withinMs`. Throws `agent-unreachable` if an agent does not answer.
 */
export async function persistentDifferences(agents: readonly FleetAgent[], withinMs: number): Promise<Differences> {
  const isCertain = ({ buckets, sameHoldings }: Differences): boolean => sameHoldings || buckets.length === 0;
  return persistentFindings({ check: () => differencesOf(agents), intersect: commonDifferences, isCertain }, withinMs);
}

/**
 * Returns the agents that differ from the majority in some bucket, and so probably have the damaged replicas. Buckets
 * without a majority are ignored.
 */
export function agentsDifferingFromMajority({ buckets }: Differences): string[] {
  const outliers = new Set<string>();
  for (const { sums } of buckets) {
    const agentSums = Object.entries(sums);
    const countOf = (sum: string | null): number => agentSums.filter(([, other]) => other === sum).length;
    const majority = agentSums.find(([, sum]) => isMajority(countOf(sum), agentSums.length));
    for (const [agent, sum] of agentSums) if (majority !== undefined && sum !== majority[1]) outliers.add(agent);
  }
  return [...outliers].toSorted();
}

function commonDifferences(before: Differences, now: Differences): Differences {
  const earlierBuckets = new Set(before.buckets.map(nameOf));
  return { ...now, buckets: now.buckets.filter((each) => earlierBuckets.has(nameOf(each))) };
}

function nameOf({ table, bucket }: DifferingBucket): string {
  return `${table} ${bucket}`;
}

/** Compares the digests once. */
async function differencesOf(agents: readonly FleetAgent[]): Promise<Differences> {
  const reports = await Promise.all(agents.map((agent) => reportOf(agent)));
  let sameHoldings = haveSameHoldings(reports);
  const tables = new Set(reports.flatMap((report) => Object.keys(report.tables)));
  const differingTables = [...tables].filter(
    (table) => new Set(reports.map((report) => report.tables[table])).size > 1,
  );
  const buckets: DifferingBucket[] = [];
  for (const table of differingTables.toSorted()) {
    // While a schema spreads, an agent may not have the table yet, and then has no buckets of it.
    const detailed = await Promise.all(
      reports.map(async (report, i) => {
        const agent = must(agents[i], "an agent");
        return report.tables[table] === undefined ? report : reportOf(agent, table);
      }),
    );
    sameHoldings &&= haveSameHoldings(detailed);
    buckets.push(...differingBuckets(table, agents, detailed));
  }
  return { sameHoldings, buckets };
}

/** Fetches an agent's digests. If `table` is given, the digests of its buckets are included. */
async function reportOf({ api }: FleetAgent, table?: string): Promise<Report> {
  return new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.getDigest, { query: { buckets: table } });
}

function haveSameHoldings(reports: readonly Report[]): boolean {
  const texts = reports.map(({ holdings, gaps }) => JSON.stringify([Object.entries(holdings).sort(byName), gaps]));
  return new Set(texts).size === 1;
}

function byName(a: readonly [string, unknown], b: readonly [string, unknown]): number {
  return a[0] < b[0] ? -1 : 1;
}

/** `reports` has one report for each of `agents`, in the same order. */
function differingBuckets(table: string, agents: readonly FleetAgent[], reports: readonly Report[]): DifferingBucket[] {
  const numbers = new Set(reports.flatMap(({ buckets = {} }) => Object.keys(buckets).map(Number)));
  return [...numbers]
    .sort((a, b) => a - b)
    .flatMap((bucket) => {
      const sums = agents.map(({ name }, i) => [name, reports[i]?.buckets?.[bucket] ?? null] as const);
      const isSame = new Set(sums.map(([, sum]) => sum)).size === 1;
      return isSame ? [] : [{ table, bucket, sums: Object.fromEntries(sums) }];
    });
}
