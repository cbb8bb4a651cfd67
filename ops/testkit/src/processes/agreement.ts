/** Waits until the agents of one cluster agree: on who is alive, and on their data. */
import { until } from "../until.ts";
import type { Agent, Digest } from "./agent.ts";

const WITHIN_MS = 60_000;

/** Waits until each agent sees as many others alive as there are. Returns how long that took, in ms. */
export async function untilJoined(agents: readonly Agent[], withinMs = WITHIN_MS): Promise<number> {
  const isJoined = async (): Promise<boolean> => {
    const views = await Promise.all(agents.map(async (agent) => agent.members().catch(() => undefined)));
    return views.every((known) => known?.filter(({ state }) => state === "alive").length === agents.length - 1);
  };
  return until("everyone knows everyone alive", isJoined, withinMs);
}

/** Waits until each agent of a region knows all of them as workers. A ready agent has recorded only its own name. */
export async function untilNamed(agents: readonly Agent[]): Promise<void> {
  const knowsAll = async ({ client }: Agent): Promise<boolean> => {
    const { workers } = await client.request<{ workers: { state: string }[] }>("/v1/workers");
    return workers.filter(({ state }) => state === "up").length >= agents.length;
  };
  for (const agent of agents) await until(`${agent.name} knows all workers`, async () => knowsAll(agent), WITHIN_MS);
}

/** Waits until all agents hold the same versions with the same digest. Returns how long that took, in ms. */
export async function untilEqual(agents: readonly Agent[], withinMs?: number): Promise<number> {
  let digests: readonly (Digest | undefined)[] = [];
  const areEqual = async (): Promise<boolean> => {
    digests = await Promise.all(agents.map(async (agent) => agent.digest().catch(() => undefined)));
    return digests.every((digest) => isEqual(digest, digests[0]));
  };
  const lines = (): string => agents.map(({ name }, i) => `\n  ${name} ${summaryOf(digests[i])}`).join("");
  return until(() => `digests and holdings are equal:${lines()}`, areEqual, withinMs);
}

function isEqual(one: Digest | undefined, other: Digest | undefined): boolean {
  if (one === undefined || other === undefined) return false;
  return one.digest === other.digest && one.gaps + one.quarantined === 0 && holdingsOf(one) === holdingsOf(other);
}

function holdingsOf({ holdings }: Digest): string {
  return JSON.stringify(Object.entries(holdings).sort(([a], [b]) => (a < b ? -1 : 1)));
}

function summaryOf(report: Digest | undefined): string {
  if (report === undefined) return "does not answer";
  const versions = Object.values(report.holdings).reduce((sum, head) => sum + head, 0);
  return `${report.digest.slice(0, 8)} ${versions} versions, ${report.gaps} missing, ${report.quarantined} in quarantine`;
}
