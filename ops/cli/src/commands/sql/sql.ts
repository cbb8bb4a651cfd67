/**
 * Implements `patina query`, which runs a SELECT, and `patina exec`, which runs a write through one agent of a region.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError, type ErrorCode, EXIT, messageOf } from "@patina/base";
import { API, urlOf } from "@patina/contract";
import {
  agentsOf,
  entryAgentOf,
  findAgent,
  findFleetAgent,
  findRegionAgent,
  findRouter,
  type Fleet,
  type FleetAgent,
  GLOBAL_CLUSTER,
  isUnreachable,
} from "@patina/operator";
import { decodeText } from "@patina/system";
import type { Command } from "commander";
import { withAuditLogging } from "../../operations/operation.ts";
import { collect, type CommonOptions, loadFleet, loadFleetForReading, withCommon } from "../../options/options.ts";
import { counted, note, print, renderTable, seconds } from "../../output.ts";
import { parametersOf } from "./parameters.ts";

interface ExecFlags extends CommonOptions {
  readonly region: string;
  readonly worker?: string;
  readonly param?: readonly string[];
}

const SQL_HELP = "one SQL statement; omit it or pass - to read standard input";

export function addSql(program: Command): void {
  withCommon(program.command("query").argument("[sql]", SQL_HELP))
    .option("--region <region>", "query this region")
    .option("--app <app>", "query the regions that have this app")
    .option(
      "--all",
      "query every region (the default); if their schemas differ, name the columns instead of using *, or a region may be reported as missing",
    )
    .option("--global", "query the global tier")
    .option("-p, --param <value>", "the value for a ? placeholder (repeatable)", collect)
    .action(query);
  withAuditLogging(withCommon(program.command("exec").argument("[sql]", SQL_HELP)))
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

interface QueryFlags extends CommonOptions {
  readonly region?: string;
  readonly global?: boolean;
  readonly app?: string;
  readonly all?: boolean;
  readonly param?: readonly string[];
}

interface RegionRows {
  readonly region: string;
  readonly columns: readonly string[];
  readonly rows: readonly unknown[][];
}

interface Target {
  readonly name: string;
  readonly connect: () => Promise<PatinaClient>;
  /** Set if `connect` returns a router, which forwards the query to the region. */
  readonly isForwarded?: true;
}

/**
 * Each region has its own data, so the SELECT runs in the selected regions in parallel, and the rows are combined with
 * a leading `region` column. If a region is unreachable or returns different columns, the rows of the others are still
 * printed.
 */
async function query(given: string | undefined, options: QueryFlags): Promise<void> {
  const sql = await sqlOf(given);
  const fleet = await loadFleetForReading(options);
  const targets = await selectTargets(fleet, options);
  const parameters = parametersOf(sql, options.param);
  const ask = async ({ name, connect, isForwarded }: Target): Promise<Omit<RegionRows, "region">> => {
    const client = await connect();
    // `parameters` fetches the region's schema to decide whether a value such as `1.10` is a number or text. A router
    // does not have that schema, so no client is passed, and such a value is rejected.
    if (isForwarded === true) return throughRouter(client, name, [sql, await parameters(undefined)]);
    return client.query([sql, await parameters(client)], { waitsForPeers: true });
  };
  const answered: RegionRows[] = [];
  const missing: { region: string; reason: string }[] = [];
  const results = await Promise.allSettled(targets.map(ask));
  const responses = results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  const headings = chooseHeadings(responses);
  results.forEach((result, i) => {
    const region = targets[i]?.name ?? "";
    if (result.status === "fulfilled") {
      if (fitsUnder(headings, result.value)) answered.push({ region, ...result.value });
      else missing.push({ region, reason: `its columns are ${result.value.columns.join(", ")}` });
    } else if (isUnreachable(result.reason)) missing.push({ region, reason: messageOf(result.reason) });
    else throw result.reason;
  });
  const rows = answered.flatMap(({ region, rows: list }) => list.map((row) => [region, ...row]));
  const columns = ["region", ...headings];
  print(options.output, { columns, rows, answered: answered.map(({ region }) => region), missing }, () =>
    renderTable(columns, rows),
  );
  for (const { region, reason } of missing) note(`missing ${region}: ${reason}`);
  if (missing.length > 0) process.exitCode = EXIT.unreachable;
}

/** Takes the columns of the first region that has rows, plus any that a later region has added at the end. */
function chooseHeadings(responses: readonly Omit<RegionRows, "region">[]): readonly string[] {
  const withRows = responses.filter(({ rows }) => rows.length > 0);
  let chosen = withRows[0] ?? responses[0];
  if (chosen === undefined) return [];
  for (const response of withRows) {
    const isWider: boolean = response.columns.length > chosen.columns.length;
    if (isWider && fitsUnder(response.columns, chosen)) chosen = response;
  }
  return chosen.columns;
}

/** Whether each of a region's values would appear under its own column's name. SQL names are case-insensitive. */
function fitsUnder(headings: readonly string[], { columns, rows }: Omit<RegionRows, "region">): boolean {
  return rows.length === 0 || columns.every((name, i) => name.toLowerCase() === headings[i]?.toLowerCase());
}

async function selectTargets(fleet: Fleet, { region, app, all, global }: QueryFlags): Promise<Target[]> {
  if ([region, app, all, global].filter((scope) => scope !== undefined).length > 1) {
    throw new AppError("bad-request", "--region, --app, --all and --global exclude each other");
  }
  if (global === true) return [{ name: "global", connect: () => findRouter(fleet) }];
  let regions: string[];
  if (region !== undefined) regions = [region];
  else if (app !== undefined) regions = await regionsWithApp(fleet, app);
  else regions = Object.keys(fleet.regions);
  // Throws if a region is unknown.
  for (const name of regions) agentsOf(fleet, name);
  // If this host can reach only a router, for example through a tunnel, that router forwards the queries.
  if (entryAgentOf(fleet)?.cluster === GLOBAL_CLUSTER)
    return regions.map((name) => ({ name, isForwarded: true, connect: () => findRouter(fleet) }));
  return regions.map((name) => ({ name, connect: () => findRegionAgent(fleet, name) }));
}

async function regionsWithApp(fleet: Fleet, app: string): Promise<string[]> {
  const agent = await findFleetAgent(fleet);
  const { result, regions } = await agent.call(API.getPlacement, { path: { app }, query: { everywhere: true } });
  if (result === "unknown" && fleet.global.length === 0)
    throw new AppError("not-ready", `${agent.url} cannot tell whether the fleet has app ${app}`, {
      hint: "Run `patina status`, or name a region with --region.",
    });
  if (regions.length === 0) throw new AppError("app-absent", `no region is known to have app ${app}`);
  return regions.map(({ region }) => region);
}

/** One line of a router's streamed response. `eoq` marks the end of the query. */
interface RouterLine {
  readonly columns?: string[];
  readonly row?: [rowNumber: number, cells: unknown[]];
  readonly eoq?: { readonly missing: readonly { readonly reason: string }[] };
  readonly error?: string;
  readonly code?: ErrorCode;
  readonly hint?: string;
}

async function throughRouter(router: PatinaClient, region: string, body: unknown): Promise<Omit<RegionRows, "region">> {
  const found = { columns: [] as string[], rows: [] as unknown[][] };
  const path = urlOf(API.query, { query: { scope: `region:${region}` } });
  for await (const event of router.events(path, { method: "POST", body })) {
    const { columns, row, eoq, error, code = "sql-error", hint } = event as RouterLine;
    if (error !== undefined) throw new AppError(code, error, hint === undefined ? {} : { hint });
    // The router's first column is the region.
    if (columns !== undefined) found.columns = columns.slice(1);
    if (row !== undefined) found.rows.push(row[1].slice(1));
    if (eoq === undefined) continue;
    const [missing] = eoq.missing;
    if (missing === undefined) return found;
    throw new AppError("region-unreachable", missing.reason);
  }
  throw new AppError("agent-unreachable", `${router.url} ended its response before the last row`);
}

/** An agent rejects larger requests. */
const INPUT_BYTES_MAX = 8 << 20;
const HINT = "Give one statement in quotes, or pipe it in: patina query --region iad < query.sql";

/** Throws `bad-request` if the SQL is missing, too large or not valid text. */
async function sqlOf(argument: string | undefined): Promise<string> {
  if (argument !== undefined && argument !== "-") return argument;
  if (argument === undefined && process.stdin.isTTY)
    throw new AppError("bad-request", "the SQL is missing", { hint: HINT });
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of process.stdin as AsyncIterable<Buffer>) {
    chunks.push(chunk);
    if ((bytes += chunk.length) > INPUT_BYTES_MAX) {
      const hint = "Load many rows with patina import.";
      throw new AppError("bad-request", `standard input has more than ${INPUT_BYTES_MAX} bytes`, { hint });
    }
  }
  const sql = decodeText(Buffer.concat(chunks), "standard input", { code: "bad-request", comments: "sql" });
  if (sql.trim() === "") throw new AppError("bad-request", "standard input has no SQL", { hint: HINT });
  return sql;
}
