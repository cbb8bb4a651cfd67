/**
 * Defines `patina query`, which runs a SELECT, and `patina exec`, which runs a write through one agent of a region.
 * `exec` is implemented here, and `query` in `sql-query.ts`.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import { agentsOf, findAgent, type FleetAgent } from "@patina/operator";
import type { Command } from "commander";
import { withAuditLogging } from "../operations/operation.js";
import { counted, print, seconds } from "../output.js";
import { sqlOf } from "../sql-argument.js";
import { parametersOf } from "../sql-parameters.js";
import { collect, type CommonOptions, loadFleet, withCommon } from "./options.js";
import { query } from "./sql-query.js";

interface ExecFlags extends CommonOptions {
  readonly region: string;
  readonly worker?: string;
  readonly param?: readonly string[];
}

const SQL_HELP = "one SQL statement; omit it or pass - to read standard input";

export function addSql(program: Command): void {
  withCommon(
    program
      .command("query")
      .description("run a SELECT in one region, in an app's regions, or in all regions")
      .argument("[sql]", SQL_HELP),
  )
    .option("--region <region>", "query this region")
    .option("--app <app>", "query the regions that have this app")
    .option("--all", "query every region (the default)")
    .option("--global", "query the global tier")
    .option("-p, --param <value>", "the value for a ? placeholder (repeatable)", collect)
    .action(query);
  withAuditLogging(
    withCommon(
      program.command("exec").description("run an INSERT, UPDATE or DELETE in a region").argument("[sql]", SQL_HELP),
    ),
  )
    .requiredOption("--region <region>", "the region to write to")
    .option(
      "--worker <name>",
      "write through this worker's agent, which is required for rows that it owns (default: the agent at --addr, or any)",
    )
    .option("-p, --param <value>", "the value for a ? placeholder (repeatable)", collect)
    .action(exec);
}

async function exec(given: string | undefined, options: ExecFlags): Promise<void> {
  const sql = await sqlOf(given);
  const client = await findAgentForWrite(options);
  const result = await client.transact([[sql, await parametersOf(sql, options.param)(client)]]);
  const [first] = result.results;
  print(options.output, result, () => {
    const version = result.version === null ? "nothing changed, so no version was made" : `version ${result.version}`;
    const rows = first?.rows_affected ?? 0;
    return `${counted(rows, "row")} affected in ${seconds((first?.time ?? 0) * 1000)}; ${version}\n`;
  });
}

/**
 * Chooses the agent for a write. The choice matters because a row that a worker owns can be written only through that
 * worker's agent.
 */
export async function findAgentForWrite({ region, worker, ...options }: ExecFlags): Promise<PatinaClient> {
  const agents = agentsOf(await loadFleet(options), region);
  if (worker === undefined) {
    // Try the agent that --addr names first.
    const isNamed = ({ api }: FleetAgent): number => Number(api === options.addr?.replace(/\/$/, ""));
    return findAgent(
      agents.toSorted((a, b) => isNamed(b) - isNamed(a)),
      `region ${region}`,
    );
  }
  const workerAgents = agents.filter(({ name }) => name === worker);
  if (workerAgents.length > 0) return findAgent(workerAgents, `the worker ${worker}`);
  throw new AppError("bad-request", `${region} has no agent for the worker ${worker}`, {
    hint: `\`patina workers list --region ${region}\` lists the workers.`,
  });
}
