/**
 * Implements `patina schema show|apply|drop`, which manage a cluster's tables. Removing a table or column takes two
 * steps: `apply` hides it but keeps its data, and `drop` then erases the data.
 */
import { type PatinaClient } from "@patina/api/client";
import { AppError, durationMs, printable } from "@patina/base";
import { API } from "@patina/contract";
import { schemaLimits } from "@patina/database";
import { clusterFlag } from "@patina/health";
import { agentsOf, entryAgentOf, findAgent, type Fleet, type FleetAgent } from "@patina/operator";
import { readSqlFiles } from "@patina/system";
import { type Command, Option } from "commander";
import { pc } from "../../colours.ts";
import { confirmOrReportDryRun, type DestructiveFlags, withDestructiveOptions } from "../../operations/destructive.ts";
import { withAuditLogging } from "../../operations/operation.ts";
import { clusterOf, type CommonOptions, loadFleet, loadFleetForReading, withCluster } from "../../options/options.ts";
import { note, print, printText, renderTable } from "../../output.ts";
import { type Applied, bestConnected, fetchSchemaVersions, waitForSchemaVersion } from "./rollout.ts";
import { printTypes } from "./typescript.ts";

export function addSchema(program: Command): void {
  const schema = program.command("schema");
  withCluster(schema.command("show").description("show the schema, and the version each agent has"))
    .option("--types", "print a region's tables as a TypeScript type instead")
    .addOption(new Option("--sql", "print only the SQL, in the format of a schema file").conflicts("types"))
    .action(show);
  withAuditLogging(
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
  withDestructiveOptions(
    withCluster(
      schema.command("drop").description("delete the data of hidden tables and columns").argument("<names...>"),
    ),
  )
    .option("--wait <seconds>", "how long to wait until all agents have the schema", "30")
    .action(drop);
}

function joined(names: string, before: string | undefined): string {
  return before === undefined ? names : `${before},${names}`;
}

async function show(options: SchemaFlags): Promise<void> {
  const { name, agents } = targetOf(await loadFleetForReading(options), options);
  if (options.types === true) return printTypes(await findAgent(agents, name));
  const document = await (await findAgent(agents, name)).call(API.getSchema);
  if (options.sql === true) return printText(`${document.sql.trim()}\n`);
  const adopted = await fetchSchemaVersions(agents);
  print(options.output, { cluster: name, ...document, agents: adopted }, () => {
    const rows = adopted.map(({ agent, version, hash }) => [agent, version, hash?.slice(0, 16)]);
    return `${renderTable(["agent", "version", "schema"], rows)}\n${document.sql.trim()}\n`;
  });
}

interface SchemaFlags extends CommonOptions, Omit<DestructiveFlags, "output"> {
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

async function apply(files: readonly string[], options: SchemaFlags): Promise<void> {
  if (options.dryRun === true) return plan(files, options);
  const { name, agents } = targetOf(await loadFleet(options), options);
  const answer = await send(await bestConnected(agents, name), {}, files, options);
  if (!answer.applied) return print(options.output, { ...answer, adopted: [] }, () => planText(answer));
  note(planText(answer).trimEnd());
  // Through a tunnel, the other agents cannot be polled.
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

async function plan(files: readonly string[], options: SchemaFlags): Promise<void> {
  const { name, agents } = targetOf(await loadFleet(options), options);
  const answer = await send(await findAgent(agents, name), { plan: true }, files, options);
  print(options.output, answer, () => planText(answer));
}

function targetOf(fleet: Fleet, flags: SchemaFlags): { name: string; agents: readonly FleetAgent[] } {
  const name = clusterOf(flags);
  return { name, agents: name === "global" ? fleet.global : agentsOf(fleet, name) };
}

async function send(
  client: PatinaClient,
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
  try {
    const answer = await client.call(API.applySchema, { query, body, timeoutMs: APPLY_TIMEOUT_MS });
    for (const warning of answer.plan.warnings ?? []) note(`${pc.yellow("warning")}: ${warning}`);
    warnWithoutApps(answer, options);
    return answer;
  } catch (thrown) {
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

async function drop(names: readonly string[], options: SchemaFlags): Promise<void> {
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
