/**
 * Implements `patina schema show|apply|drop`, which manage a cluster's tables. A schema is sent to one agent and
 * replicates from there, and the command waits until the other agents have adopted it. Removing a table or column takes
 * two steps: `apply` hides it but keeps its data, and `drop` then erases the data.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, durationMs, isUpFor, printable } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { clusterFlag } from "@patina/health";
import { agentsOf, entryAgentOf, findAgent, type Fleet, type FleetAgent, waitUntil } from "@patina/operator";
import { readSqlFiles } from "@patina/system";
import { type Command, Option } from "commander";
import { pc } from "../colours.js";
import { confirmPlan, destructive, type DestructiveFlags } from "../operations/destructive.js";
import { recorded } from "../operations/operation.js";
import { note, print, printText, renderTable } from "../output.js";
import { clusterOf, withCluster } from "./cluster-option.js";
import { type CommonOptions, fleetOf, fleetToRead } from "./options.js";
import { addSchemaTypes, printTypes } from "./schema-types.js";

/** `bestConnected` compares at most this many agents, and gives each `COMPARE_WITHIN_MS` to respond. */
const COMPARED_MAX = 8;
const COMPARE_WITHIN_MS = 2000;

interface SchemaFlags extends CommonOptions, Omit<DestructiveFlags, "output"> {
  readonly types?: boolean;
  readonly sql?: boolean;
  readonly region?: string;
  readonly global?: boolean;
  readonly ignore?: string;
  readonly wait: string;
}

type Applied = Answer<typeof API.applySchema>;

/** The schema that one agent has. The version and hash are undefined if the agent is unreachable. */
interface Adoption {
  readonly agent: string;
  readonly version: number | undefined;
  readonly hash: string | undefined;
}

export function addSchema(program: Command): void {
  const schema = program.command("schema").description("show and change the tables of a cluster");
  addSchemaTypes(schema);
  withCluster(schema.command("show").description("show the schema, and the version each agent has"))
    .option("--types", "print a region's tables as a TypeScript type instead")
    .addOption(new Option("--sql", "print only the SQL, in the format of a schema file").conflicts("types"))
    .action(show);
  withCluster(
    schema.command("plan", { hidden: true }).description("show what schema files would change").argument("<files...>"),
  )
    .option("--ignore <names>", "tables and table.columns to hide, separated by commas", joined)
    .action(plan);
  recorded(
    withCluster(schema.command("apply").description("apply schema files to the whole cluster").argument("<files...>")),
  )
    .option("--dry-run", "show what the files would change, and change nothing")
    .option(
      "--ignore <names>",
      "hide these tables and table.columns (comma-separated) on all agents, but keep their data",
      joined,
    )
    .option("--wait <seconds>", "how long to wait until all agents have the schema", "30")
    .action(apply);
  destructive(
    withCluster(
      schema.command("drop").description("delete the data of hidden tables and columns").argument("<names...>"),
    ),
  )
    .option("--wait <seconds>", "how long to wait until all agents have the schema", "30")
    .action(drop);
}

/**
 * Erases hidden tables or columns. All agents must have hidden them first, because an agent that still shows one would
 * keep writing to it.
 */
async function drop(names: readonly string[], options: SchemaFlags): Promise<void> {
  const fleet = await fleetOf(options);
  const { name, agents } = targetOf(fleet, options);
  const versions = new Set((await adoptions(agents)).map(({ version }) => version));
  if (versions.size > 1 || versions.has(undefined)) {
    // Through a tunnel, an agent that does not respond may merely be out of reach, which needs a different remedy.
    if (versions.has(undefined) && entryAgentOf(fleet) !== undefined)
      throw new AppError(
        "agent-unreachable",
        `this host cannot reach all agents of ${name}, and each must have hidden the table or column`,
        {
          hint: "Run this command inside the fleet's network.",
        },
      );
    throw new AppError(
      "not-ready",
      `some agents of ${name} have not applied the schema that hides the table or column`,
      {
        hint: `See \`patina schema show ${clusterFlag(name)}\`; start the agents that are down, or evict them.`,
      },
    );
  }
  const client = await findAgent(agents, name);
  if (
    !(await confirmPlan(
      options,
      names.map((it) => `erase the data of ${it} at every agent of ${name}`),
    ))
  )
    return;
  const answer = await client.call(API.dropHidden, { body: names });
  const adopted = await waitForAll(agents, answer, waitMs(options));
  print(options.output, { ...answer, adopted }, () => {
    return `${pc.green("dropped")} ${names.join(", ")} as version ${answer.version}, adopted by ${adopted.length} of ${agents.length} agents\n`;
  });
}

function targetOf(fleet: Fleet, flags: SchemaFlags): { name: string; agents: readonly FleetAgent[] } {
  const name = clusterOf(flags);
  return { name, agents: name === "global" ? fleet.global : agentsOf(fleet, name) };
}

async function show(options: SchemaFlags): Promise<void> {
  const { name, agents } = targetOf(await fleetToRead(options), options);
  if (options.types === true) return printTypes(await findAgent(agents, name));
  const document = await (await findAgent(agents, name)).call(API.getSchema);
  if (options.sql === true) return printText(`${document.sql.trim()}\n`);
  const adopted = await adoptions(agents);
  print(options.output, { cluster: name, ...document, agents: adopted }, () => {
    const rows = adopted.map(({ agent, version, hash }) => [agent, version, hash?.slice(0, 16)]);
    return `${renderTable(["agent", "version", "schema"], rows)}\n${document.sql.trim()}\n`;
  });
}

async function plan(files: readonly string[], options: SchemaFlags): Promise<void> {
  const { name, agents } = targetOf(await fleetOf(options), options);
  const answer = await send(await findAgent(agents, name), { plan: true }, files, options);
  print(options.output, answer, () => planText(answer));
}

/**
 * This is longer than the agent's own time limit for a plan, so that the user sees the agent's error instead of a
 * timeout.
 */
const APPLY_TIMEOUT_MS = 180_000;

async function send(
  client: PatinaClient,
  query: { readonly plan?: true },
  files: readonly string[],
  options: SchemaFlags,
): Promise<Applied> {
  const { sql, locate } = readSqlFiles(files, { code: "bad-request", hint: "Name a file of SQL." });
  const body = { sql, ignore: ignored(options) };
  try {
    const answer = await client.call(API.applySchema, { query, body, timeoutMs: APPLY_TIMEOUT_MS });
    for (const warning of answer.plan.warnings ?? []) note(`${pc.yellow("warning")}: ${warning}`);
    warnWithoutApps(answer, options);
    return answer;
  } catch (thrown) {
    // `locate` adds the place in the user's files to an error in the combined SQL.
    throw locate(thrown);
  }
}

function warnWithoutApps({ plan: { apps } }: Applied, { region }: SchemaFlags): void {
  if (region === undefined || apps === undefined || apps.length > 0) return;
  note(pc.yellow("no table has the comment `-- @app COLUMN`, so the region publishes no apps"));
}

async function apply(files: readonly string[], options: SchemaFlags): Promise<void> {
  if (options.dryRun === true) return plan(files, options);
  const { name, agents } = targetOf(await fleetOf(options), options);
  const answer = await send(await bestConnected(agents, name), {}, files, options);
  if (!answer.applied) return print(options.output, { ...answer, adopted: [] }, () => planText(answer));
  note(planText(answer).trimEnd());
  // `through` marks an agent that is reached through a tunnel. The others cannot be polled then.
  const tunnelledAgents = agents.filter(({ through }) => through !== undefined);
  if (tunnelledAgents.length > 0)
    note(`This host reaches only one agent of ${name}. The others get the schema from that one.`);
  const adopted = await waitForAll(tunnelledAgents.length > 0 ? tunnelledAgents : agents, answer, waitMs(options));
  print(options.output, { ...answer, adopted }, () => {
    return `${pc.green("applied")} version ${answer.version}, adopted by ${adopted.length} of ${agents.length} agents of ${name}\n`;
  });
}

/** Waits until every agent has the version. Throws `schema-conflict` if another schema was applied under the same version. */
async function waitForAll(
  agents: readonly FleetAgent[],
  { version, hash }: Applied,
  timeoutMs: number,
): Promise<Adoption[]> {
  let adopted: Adoption[] = [];
  await waitUntil(async () => {
    adopted = (await adoptions(agents)).filter((it) => (it.version ?? 0) >= version);
    const other = adopted.find((it) => it.version === version && it.hash !== hash);
    if (other === undefined) return adopted.length === agents.length;
    throw new AppError(
      "schema-conflict",
      `another schema was applied as version ${version} at the same time, and replaced this one`,
      {
        hint: `${other.agent} has the other schema. Review it with \`patina schema show --region REGION\`, update the file, and apply it again.`,
      },
    );
  }, timeoutMs);
  return adopted;
}

async function adoptions(agents: readonly FleetAgent[]): Promise<Adoption[]> {
  return Promise.all(
    agents.map(async ({ name: agent, api }) => {
      const document = await new PatinaClient(api).call(API.getSchema).catch(() => undefined);
      // The history lists the newest version first. An agent without any history counts as version 0.
      return { agent, version: document && (document.history[0]?.version ?? 0), hash: document?.hash };
    }),
  );
}

function planText({ plan: { adds, removes }, applied, version }: Applied): string {
  const lines = [
    ...adds.map(printable).map((it) => pc.green(`+ ${it}`)),
    // A name with `.@` is a table's annotation, such as `@app`, which has no data to keep.
    ...removes.map(printable).map((it) => pc.yellow(it.includes(".@") ? `- ${it}` : `- ${it} (hidden, data kept)`)),
  ];
  if (lines.length > 0) return `${lines.join("\n")}\n`;
  return applied ? `version ${version}\n` : pc.dim("nothing to change\n");
}

function ignored({ ignore }: SchemaFlags): string[] {
  return ignore === undefined ? [] : ignore.split(",").map((name) => name.trim());
}

function joined(names: string, before: string | undefined): string {
  return before === undefined ? names : `${before},${names}`;
}

/**
 * Returns the agent that sees the most live members. A schema sent to an isolated agent would not spread until the
 * network partition ends.
 */
async function bestConnected(agents: readonly FleetAgent[], name: string): Promise<PatinaClient> {
  const asking = agents.slice(0, COMPARED_MAX).map(async (agent) => {
    const client = new PatinaClient(agent.api, { timeoutMs: COMPARE_WITHIN_MS });
    const answer = await client.call(API.listMembers).catch(() => undefined);
    return { agent, alive: answer?.members.filter(({ state }) => isUpFor("work", state)).length ?? -1 };
  });
  const best = (await Promise.all(asking)).sort((a, b) => b.alive - a.alive).map(({ agent }) => agent);
  return findAgent([...best, ...agents.slice(COMPARED_MAX)], name);
}

/** Accepts `30` as well as `30s`. The schema has been changed by now, so an unreadable value only causes a warning. */
function waitMs({ wait }: { readonly wait: string }): number {
  const ms = durationMs(wait) ?? Number(wait) * 1000;
  if (!Number.isNaN(ms)) return ms;
  note(`${pc.yellow("warning")} --wait ${printable(wait)} is not a number of seconds, so the command does not wait`);
  return 0;
}
