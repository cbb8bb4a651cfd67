/**
 * Implements `patina handoff`, which changes the owner of a row. The owner can give the row away (`--to`), or another
 * worker can take it from an owner that is gone (`--claim`).
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, messageOf, printable } from "@patina/base";
import { type Answer, API, type Arguments } from "@patina/contract";
import { agentsOf, findAgent, type Fleet, type FleetAgent } from "@patina/operator";
import { type Command, Option } from "commander";
import { pc } from "../colours.ts";
import { withAuditLogging } from "../operations/operation.ts";
import { type CommonOptions, loadFleet, withCommon } from "../options/options.ts";
import { note, print, renderTable } from "../output.ts";
import { askEach } from "../steps/ask-each.ts";

interface RowFlags extends CommonOptions {
  readonly region: string;
  readonly agent?: string;
}

type HandoffFlags = Partial<RowFlags> & CommonOptions & { to?: string; claim?: boolean; list?: boolean };

type HandoffResult = Answer<typeof API.handOff>;

export function addHandoff(program: Command): void {
  const handoff: Command = withAuditLogging(withCommon(program.command("handoff")))
    .argument("[table]", "the row's table")
    .argument("[key...]", "the values of the row's primary key, in order, separated by spaces or commas")
    .option("--region <region>", "the row's region")
    .option("--to <worker>", "the worker that receives the row")
    .addOption(
      new Option("--claim", "make the worker of --agent the owner, without involving the current owner").conflicts(
        "to",
      ),
    )
    .option("--agent <name>", "the agent to send the request to (default: the row's owner, or any agent with --claim)")
    .addOption(
      new Option(
        "--list",
        "list rows that two workers have claimed, and writes that were rejected after a handoff",
      ).conflicts(["to", "claim"]),
    )
    .action(async (table: string | undefined, key: string[], options: HandoffFlags) => {
      if (options.list === true) return listConflicts(options);
      if (table === undefined || key.length === 0)
        return handoff.error(`error: missing required argument '${table === undefined ? "table" : "key"}'`);
      const { region } = options;
      if (options.claim !== true) return handOver(table, key, options);
      if (region !== undefined) return claim(table, key, { ...options, region });
      throw new AppError("bad-request", "a claim needs --region", {
        hint: "patina handoff TABLE KEY --claim --region REGION",
      });
    });
}

async function handOver(table: string, key: string[], options: HandoffFlags): Promise<void> {
  const { region, agent, to } = options;
  if (region === undefined || to === undefined) {
    throw new AppError("bad-request", "a hand-over needs --region and --to", {
      hint: "patina handoff TABLE KEY --to WORKER --region REGION",
    });
  }
  const agents = selectAgents(await loadFleet(options), region, agent);
  let errorToReport: AppError | undefined;
  const failures: string[] = [];
  for (const { name, api } of agents) {
    try {
      const client = new PatinaClient(api);
      printResult(options, await send(client, { table, key: keyOf(key), to }));
      return await warnIfAbsent(client, to);
    } catch (thrown) {
      // Only the owner's agent can give a row away, so the next agent is tried.
      if (!(thrown instanceof AppError) || !/^(not-owner|agent-unreachable)$/.test(thrown.code)) throw thrown;
      // If every agent fails, `not-owner` is the more useful error, so it takes precedence.
      if (thrown.code === "not-owner" || errorToReport === undefined) errorToReport = thrown;
      failures.push(`${name}: ${messageOf(thrown)}`);
    }
  }
  if (agents.length > 1) note(failures.join("\n"));
  throw errorToReport ?? new AppError("region-unreachable", `region ${region} has no agents`);
}

/**
 * Warns if the new owner has no agent, which suggests a misspelt name. This is not an error, because a row may be given
 * to a worker that has yet to join.
 */
async function warnIfAbsent(client: PatinaClient, worker: string): Promise<void> {
  const known = await client.call(API.listWorkers).catch(() => undefined); // The user may lack the permission.
  if (known === undefined || known.workers.some((it) => it.worker === worker)) return;
  note(
    `${pc.yellow("warning")} no agent runs as worker ${printable(worker)}. If that is a mistake, take the row back with \`patina handoff --claim\``,
  );
}

async function claim(table: string, key: string[], options: RowFlags): Promise<void> {
  const { region, agent } = options;
  const client = await findAgent(selectAgents(await loadFleet(options), region, agent), `region ${region}`);
  printResult(options, await send(client, { table, key: keyOf(key), claim: true }));
}

async function send(client: PatinaClient, body: Arguments<typeof API.handOff>["body"]): Promise<HandoffResult> {
  return client.call(API.handOff, { body });
}

function printResult({ output }: CommonOptions, result: HandoffResult): void {
  print(output, result, () => {
    if (result.rows.length === 0) return "the row already belongs to that worker\n";
    const rows = result.rows.map(({ table, key, owner, epoch }) => [table, key.join(","), owner, epoch]);
    return renderTable(["table", "key", "owner", "epoch"], rows);
  });
}

function selectAgents(fleet: Fleet, region: string, name: string | undefined): FleetAgent[] {
  const agents = agentsOf(fleet, region);
  const found = name === undefined ? agents : agents.filter((agent) => agent.name === name);
  if (found.length > 0) return found;
  throw new AppError("fleet-unknown", `region ${region} has no agent ${name}`, {
    hint: `Its agents are ${agents.map((agent) => agent.name).join(", ")}.`,
  });
}

/** `a b` and `a,b` are both a key of two values. A value that contains a comma needs the HTTP API. */
function keyOf(words: readonly string[]): string[] {
  return words.flatMap((word) => word.split(","));
}

interface Contested {
  readonly table: string;
  readonly key: readonly unknown[];
  readonly epoch: number;
  readonly owner: string | null;
  readonly other?: string | null;
}

/** Asks every agent for rows that two workers have claimed, and for writes that came after a handoff. */
async function listConflicts(options: CommonOptions & { region?: string }): Promise<void> {
  const fleet = await loadFleet(options);
  const regions = options.region === undefined ? Object.keys(fleet.regions) : [options.region];
  const requests = regions.map(async (region) => {
    const reports = await askEach(agentsOf(fleet, region), (client) => client.call(API.listHandoffs));
    return reports.map((report) => ({ region, ...report }));
  });
  const reports = (await Promise.all(requests)).flat();
  print(options.output, { agents: reports }, () => {
    const rows = reports.flatMap(({ region, agent, doubtful, fenced }) => [
      ...doubtful.map((row) => [
        region,
        agent,
        "doubtful",
        ...cellsOf(row),
        `also claimed by ${row.other ?? "no worker"}`,
      ]),
      ...fenced.map((row) => [region, agent, "fenced", ...cellsOf(row), `version ${row.version} came too late`]),
    ]);
    return renderTable(["region", "agent", "found", "table", "key", "owner", "epoch", "what"], rows);
  });
}

function cellsOf({ table, key, owner, epoch }: Contested): unknown[] {
  return [table, key.join(","), owner, epoch];
}
