/**
 * Implements `patina schema apply` and `patina schema drop`. Each sends a change to one agent, from which it
 * replicates, and then waits until the cluster's other agents have adopted the new schema version. `apply` never
 * deletes data: it only hides the tables and columns that `--ignore` names. `drop` erases what has been hidden.
 */
import { type PatinaClient } from "@patina/api/client";
import { AppError, durationMs, printable } from "@patina/base";
import { API } from "@patina/contract";
import { schemaLimits } from "@patina/database";
import { clusterFlag } from "@patina/health";
import { agentsOf, entryAgentOf, findAgent, type Fleet, type FleetAgent } from "@patina/operator";
import { readSqlFiles } from "@patina/system";
import { pc } from "../colours.js";
import { confirmOrReportDryRun, type DestructiveFlags } from "../operations/destructive.js";
import { note, print } from "../output.js";
import { clusterOf } from "./cluster-option.js";
import { type CommonOptions, loadFleet } from "./options.js";
import { agentThatCanRemove, overlookedRemoval } from "./schema-old-agents.js";
import { fetchSchemaVersions, type Applied, bestConnected, waitForSchemaVersion } from "./schema-rollout.js";

export interface SchemaFlags extends CommonOptions, Omit<DestructiveFlags, "output"> {
  readonly types?: boolean;
  readonly sql?: boolean;
  readonly region?: string;
  readonly global?: boolean;
  readonly ignore?: string;
  readonly wait: string;
}

/**
 * This is longer than the agent's own time limit for a plan, so that the user sees the agent's error instead of a
 * timeout.
 */
const APPLY_TIMEOUT_MS = 180_000;

export async function apply(files: readonly string[], options: SchemaFlags): Promise<void> {
  if (options.dryRun === true) return plan(files, options);
  const { name, agents } = targetOf(await loadFleet(options), options);
  const answer = await send(await bestConnected(agents, name), { name, agents }, {}, files, options);
  if (!answer.applied) return print(options.output, { ...answer, adopted: [] }, () => planText(answer));
  note(planText(answer).trimEnd());
  // `through` marks an agent that is reached through a tunnel. The others cannot be polled then.
  const tunnelledAgents = agents.filter(({ through }) => through !== undefined);
  if (tunnelledAgents.length > 0)
    note(`This host reaches only one agent of ${name}. The others get the schema from that one.`);
  const adopted = await waitForSchemaVersion(
    tunnelledAgents.length > 0 ? tunnelledAgents : agents,
    answer,
    waitMs(options),
  );
  print(options.output, { ...answer, adopted }, () => {
    return `${pc.green("applied")} version ${answer.version}, adopted by ${adopted.length} of ${agents.length} agents of ${name}\n`;
  });
}

export async function plan(files: readonly string[], options: SchemaFlags): Promise<void> {
  const { name, agents } = targetOf(await loadFleet(options), options);
  const answer = await send(await findAgent(agents, name), { name, agents }, { plan: true }, files, options);
  print(options.output, answer, () => planText(answer));
}

export function targetOf(fleet: Fleet, flags: SchemaFlags): { name: string; agents: readonly FleetAgent[] } {
  const name = clusterOf(flags);
  return { name, agents: name === "global" ? fleet.global : agentsOf(fleet, name) };
}

async function send(
  client: PatinaClient,
  cluster: ReturnType<typeof targetOf>,
  query: { readonly plan?: true },
  files: readonly string[],
  options: SchemaFlags,
): Promise<Applied> {
  const { sql, locate } = readSqlFiles(
    files,
    { code: "bad-request", hint: "Name a file of SQL." },
    schemaLimits.textBytesMax,
  );
  const body = { sql, ignore: ignored(options) };
  const sendTo = async (agent: PatinaClient): Promise<Applied> =>
    agent.call(API.applySchema, { query, body, timeoutMs: APPLY_TIMEOUT_MS });
  try {
    let answer = await sendTo(client);
    const removal = await overlookedRemoval(client, answer, sql);
    if (removal !== undefined) answer = await sendTo(await agentThatCanRemove(removal, sql, cluster));
    for (const warning of answer.plan.warnings ?? []) note(`${pc.yellow("warning")}: ${warning}`);
    warnWithoutApps(answer, options);
    return answer;
  } catch (thrown) {
    // `locate` adds the place in the user's files to an error in the combined SQL.
    throw locate(thrown);
  }
}

function ignored({ ignore }: SchemaFlags): string[] {
  return ignore === undefined ? [] : ignore.split(",").map((name) => name.trim());
}

function warnWithoutApps({ plan: { apps } }: Applied, { region }: SchemaFlags): void {
  if (region === undefined || apps === undefined || apps.length > 0) return;
  note(pc.yellow("no table has the comment `-- @app COLUMN`, so the region publishes no apps"));
}

function planText({ plan: { adds, removes, discards = [] }, applied, version }: Applied): string {
  const lines = [
    ...adds.map(printable).map((it) => pc.green(`+ ${it}`)),
    // A name with `.@` is a table's annotation, such as `@app`, which has no data to keep.
    ...removes.map(printable).map((it) => pc.yellow(it.includes(".@") ? `- ${it}` : `- ${it} (hidden, data kept)`)),
    ...discards.map(printable).map((it) => pc.yellow(`- ${it}`)),
  ];
  if (lines.length > 0) return `${lines.join("\n")}\n`;
  return applied ? `version ${version}\n` : pc.dim("nothing to change\n");
}

export async function drop(names: readonly string[], options: SchemaFlags): Promise<void> {
  const fleet = await loadFleet(options);
  const { name, agents } = targetOf(fleet, options);
  await assertHiddenEverywhere(fleet, name, agents);
  const client = await findAgent(agents, name);
  const steps = names.map((it) => `erase the data of ${it} at every agent of ${name}`);
  if (!(await confirmOrReportDryRun(options, steps))) return;
  const answer = await client.call(API.dropHidden, { body: names });
  const adopted = await waitForSchemaVersion(agents, answer, waitMs(options));
  print(options.output, { ...answer, adopted }, () => {
    return `${pc.green("dropped")} ${names.join(", ")} as version ${answer.version}, adopted by ${adopted.length} of ${agents.length} agents\n`;
  });
}

/** Throws unless all agents report the same version. An agent that still shows a column would keep writing to it. */
async function assertHiddenEverywhere(fleet: Fleet, cluster: string, agents: readonly FleetAgent[]): Promise<void> {
  const versions = new Set((await fetchSchemaVersions(agents)).map(({ version }) => version));
  const isAnyUnreachable = versions.has(undefined);
  if (versions.size <= 1 && !isAnyUnreachable) return;
  // Through a tunnel, an agent that does not respond may merely be out of reach, which needs a different remedy.
  if (isAnyUnreachable && entryAgentOf(fleet) !== undefined) {
    const message = `this host cannot reach all agents of ${cluster}, and each must have hidden the table or column`;
    throw new AppError("agent-unreachable", message, { hint: "Run this command inside the fleet's network." });
  }
  const message = `some agents of ${cluster} have not applied the schema that hides the table or column`;
  throw new AppError("not-ready", message, {
    hint: `See \`patina schema show ${clusterFlag(cluster)}\`; start the agents that are down, or evict them.`,
  });
}

/** Accepts `30` as well as `30s`. The schema has been changed by now, so an unreadable value only causes a warning. */
function waitMs({ wait }: { readonly wait: string }): number {
  const ms = durationMs(wait) ?? Number(wait) * 1000;
  if (!Number.isNaN(ms)) return ms;
  note(`${pc.yellow("warning")} --wait ${printable(wait)} is not a number of seconds, so the command does not wait`);
  return 0;
}
