/** Writes machines of apps, and checks where they are found. */
import { expectThat, until } from "@patina/testkit";
import type { Agent } from "./agent.js";
import type { Deployment } from "./deployment.js";

const INSERT =
  "INSERT INTO machines (id, app, state, cpus) VALUES (?, ?, 'started', ?) ON CONFLICT DO UPDATE SET cpus = excluded.cpus";
const EQUAL_WITHIN_MS = 60_000;
const COVERED_WITHIN_MS = 60_000;
const RESOLVED_WITHIN_MS = 60_000;

export async function startMachine({ client }: Agent, id: string, app: string, cpus = 1): Promise<void> {
  await client.transact([[INSERT, [id, app, cpus]]]);
}

/** The machines of an app with their processors, as one agent has them. */
export async function machinesOf({ client }: Agent, app: string): Promise<string> {
  const { rows } = await client.query(["SELECT id, cpus FROM machines WHERE app = ? ORDER BY id", [app]]);
  return rows.map(([id, cpus]) => `${String(id)}:${String(cpus)}`).join(" ");
}

/** The agent's node id. */
export async function nodeOf({ client }: Agent): Promise<string> {
  return (await client.request<{ node: string }>("/v1/digest")).node;
}

export async function digestOf({ client }: Agent): Promise<string> {
  return (await client.request<{ digest: string }>("/v1/digest")).digest;
}

export async function waitUntilEqual(agents: readonly Agent[]): Promise<void> {
  await until(
    "all copies are equal",
    async () => {
      const digests = await Promise.all(agents.map(async (agent) => digestOf(agent).catch(() => agent.name)));
      return new Set(digests).size === 1;
    },
    EQUAL_WITHIN_MS,
  );
}

/** Waits until the newest checkpoint, which agents take on their own, has all present rows. Returns its id. */
export async function waitUntilCovered(deployment: Deployment, cluster: string): Promise<string> {
  let newest = { id: "", digest: "" };
  await until(
    "a checkpoint has every row",
    async () => {
      const of = cluster === "global" ? ["--global"] : ["--region", cluster];
      const { status, stdout } = await deployment.patina("checkpoint", "show", "latest", ...of, "-o", "json");
      if (status !== 0) return false; // The first checkpoint is taken some time after the first write.
      newest = JSON.parse(stdout) as typeof newest;
      return newest.digest === (await digestOf(deployment.agent(cluster, 0)));
    },
    COVERED_WITHIN_MS,
  );
  return newest.id;
}

/** Waits until an app is found, asked from a place near another region. */
export async function waitUntilResolved(deployment: Deployment, app: string, near: string): Promise<void> {
  let said = "";
  await until(
    `${app} is found near ${near}`,
    async () => {
      const { status, stdout } = await deployment.patina("apps", "resolve", app, "--near", near, "-o", "json");
      said = stdout;
      return status === 0;
    },
    RESOLVED_WITHIN_MS,
  );
  expectThat(said.includes('"found"'), `${app} is found: ${said}`);
}
