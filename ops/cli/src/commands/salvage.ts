/**
 * Implements `patina salvage list|replay|dismiss`. When a cluster is rolled back to a backup, each agent saves
 * the rows that it has lost to a _salvage file_. Agents of earlier releases also set rows aside in such files. An
 * operator can count these rows, write selected ones back to the cluster (replay them), or dismiss the files so that
 * agents stop reporting them.
 */
import { statSync } from "node:fs";
import { salvageId } from "@patina/backup";
import { AppError, EXIT, messageOf, printable } from "@patina/base";
import { API } from "@patina/contract";
import { agentsOfCluster, findAgent, type Fleet } from "@patina/operator";
import {
  countSalvage,
  dismissFile,
  type HeldFile,
  listAgentSalvageFiles,
  replaySalvage,
  RowFilter,
  type SalvageFilters,
  type Source,
} from "@patina/restore";
import { type Command, InvalidArgumentError } from "commander";
import { withDestructiveOptions, type DestructiveFlags } from "../operations/destructive.ts";
import { withAuditLogging, CommandAuditEvent } from "../operations/operation.ts";
import { collect, type CommonOptions, loadFleet, withCommon } from "../options/options.ts";
import { globalOption } from "../options/region-option.ts";
import { parseTimeToMs } from "../options/typed-times.ts";
import { counted, note, print, renderTable } from "../output.ts";
import {
  differenceText,
  eventOutcomeOfRewrite,
  failIfUnwritten,
  type RewriteFlags,
  rewriteOptions,
  withRewriting,
} from "../steps/rewriting.ts";

const REGION = ["--region <region>", "the region whose saved rows to use"] as const;

const HELP = `
If you give no files, the command fetches them from the agents of --region. If a row is in several files, its latest state is used.
A writer is a worker name, a node id, or a prefix of a node id.`;

export function addSalvage(program: Command): void {
  const salvage = program.command("salvage");
  withRowFilters(salvage.command("list").description("count the saved rows by table and writer"))
    .option(...REGION)
    .addOption(globalOption())
    .action(list);
  withDestructiveOptions(withRewriting(withRowFilters(salvage.command("replay"))))
    .description("write saved rows back to the cluster, except those that have changed since")
    .requiredOption(...REGION)
    .addOption(globalOption())
    .option(
      "--ignore-old-moves",
      "continue even if the region may have forgotten machine moves made since the rows were written",
    )
    .option("--leased", "also write the rows on which a running registrar or scheduler holds a lease")
    .action(replay);
  withAuditLogging(withFileSelection(salvage.command("dismiss")))
    .description("stop reporting saved rows, without deleting their files from the hosts")
    .requiredOption(...REGION)
    .addOption(globalOption())
    .action(dismiss);
}

function withFileSelection(command: Command): Command {
  return withCommon(command)
    .option(
      "--rollback <generation>",
      "select the rows removed by the rollback that started this generation (repeatable)",
      generationsOf,
    )
    .option("--agent <name>", "use only this agent's files");
}

function withRowFilters(command: Command): Command {
  return withFileSelection(command.argument("[file...]"))
    .option("--table <table>", "select only rows of this table (repeatable)", collect)
    .option("--origin <writer>", "select only rows from this writer (repeatable)", collect)
    .option("--except-origin <writer>", "skip rows from this writer (repeatable)", collect)
    .option("--since <time>", "select only rows written at or after this time", parseTimeToMs)
    .option("--until <time>", "select only rows written before this time", parseTimeToMs)
    .addHelpText("after", HELP);
}

function generationsOf(text: string, before: readonly number[] = []): number[] {
  if (!/^\d+$/.test(text)) throw new InvalidArgumentError("It must be the number of a generation, such as 2.");
  return [...before, Number(text)];
}

async function list(files: readonly string[], flags: SalvageFlags): Promise<void> {
  const { region } = flags;
  if (region === undefined && files.length === 0)
    throw new AppError("bad-request", "no salvage files are named", {
      hint: "Give --region, or files on this host.",
    });
  const { sources, workers } =
    region === undefined
      ? { sources: files, workers: new Map<string, string>() }
      : await sourcesOf(await loadFleet(flags), files, { ...flags, region });
  const filter = new RowFilter(flags, workers);
  const counts = (await countSalvage(sources, filter)).map((it) => ({ ...it, worker: workers.get(it.node) }));
  for (const writer of filter.unknownWriters)
    note(`${writer} wrote none of these rows. To select a writer by worker name, add --region.`);
  print(flags.output, counts, () =>
    renderTable(
      ["table", "written by", "rows", "of which deletions", "worker"],
      counts.map((it) => [it.table, it.node, it.rows, it.deleted, it.worker]),
    ),
  );
}

async function replay(
  files: readonly string[],
  flags: RegionFlags & RewriteFlags & DestructiveFlags & { ignoreOldMoves?: boolean; leased?: boolean },
): Promise<void> {
  const { region, dryRun = false } = flags;
  const fleet = await loadFleet(flags);
  const { sources, workers } = await sourcesOf(fleet, files, flags);
  const filter = new RowFilter(flags, workers);
  const subject = flags.rollback === undefined ? "salvaged rows" : `rows of rollback ${flags.rollback.join(", ")}`;
  const event = new CommandAuditEvent(fleet, region, "replay", subject);
  const wanted = { fleet, cluster: region, sources, filter, ignoresOldMoves: flags.ignoreOldMoves === true };
  const { finished, ...result } = await event.runAndRecordOutcome(
    async () => replaySalvage({ ...wanted, writesLeased: flags.leased === true, ...rewriteOptions(flags, event) }),
    eventOutcomeOfRewrite,
  );
  const changed = dryRun ? 0 : result.changes;
  print(flags.output, { ...result, changed }, () => {
    return `${differenceText(result)}${counted(result.rows, "salvaged row")}, ${changed} of them changed\n`;
  });
  if (dryRun) return;
  failIfUnwritten(result);
  // Dismiss the `finished` files, in which every row is now in the cluster or superseded by a newer write.
  try {
    for (const file of await matchingAgentFiles(fleet, region, finished)) await dismissFile(file);
  } catch (thrown) {
    // The replay itself has succeeded. A user who has only the `write` permission cannot dismiss files.
    note(
      `The agents will keep reporting these files until you run \`patina salvage dismiss --region ${region}\`: ${messageOf(thrown)}`,
    );
  }
  if (finished.length < sources.length)
    note(
      `Files with rows that were left out are reported until you run \`patina salvage dismiss --region ${region}\`.`,
    );
}

async function dismiss(flags: RegionFlags): Promise<void> {
  const fleet = await loadFleet(flags);
  const selected = await selectedFiles(fleet, flags);
  // Dismissing a rollback's rows must not hide the writes that nobody meant to lose.
  const kept = flags.rollback === undefined ? [] : selected.filter(({ rollback }) => rollback === null);
  const files = selected.filter((file) => !kept.includes(file));
  for (const { agent, path } of kept)
    note(
      `Not dismissed: ${agent.name} acknowledged the rows in ${printable(path)} after the rollback. Review them with \`patina salvage replay --region ${flags.region} --dry-run\`, and then replay or dismiss them without --rollback.`,
    );
  const event = new CommandAuditEvent(fleet, flags.region, "dismiss", counted(files.length, "salvage file"));
  if (files.length > 0) await event.begin("Run the command again to dismiss the remaining files.");
  await event.runAndRecordOutcome(async () => {
    for (const file of files) await dismissFile(file);
  });
  const dismissed = files.map(({ agent, path, bytes }) => ({ agent: agent.name, path, bytes }));
  print(flags.output, dismissed, () => renderTable(["agent", "dismissed file", "bytes"], dismissed.map(Object.values)));
}

interface SalvageFlags extends CommonOptions, SalvageFilters {
  readonly region?: string;
  readonly agent?: string;
  /** Selects rollbacks by number. */
  readonly rollback?: readonly number[];
}

interface RegionFlags extends SalvageFlags {
  readonly region: string;
}

/** Returns the local `files` if any are given, or else the agents' files. `workers` maps node ids to host names. */
async function sourcesOf(
  fleet: Fleet,
  files: readonly string[],
  flags: RegionFlags,
): Promise<{ sources: readonly Source[]; workers: Map<string, string> }> {
  if (files.length > 0 && (flags.rollback ?? flags.agent) !== undefined)
    throw new AppError("bad-request", "--rollback and --agent select the agents' files", {
      hint: "Use either these options or local files, but not both.",
    });
  const client = await findAgent(agentsOfCluster(fleet, flags.region), flags.region);
  const { workers = [] } = (await client.callIfRouteExists(API.listWorkers)) ?? {};
  const sources = files.length > 0 ? files : await selectedFiles(fleet, flags);
  return { sources, workers: new Map(workers.map(({ node, worker }) => [node, worker])) };
}

/**
 * Returns the agents' files that the flags select. A rollback's files are included only if `--rollback` names it,
 * because they hold the bad rows that the rollback was meant to remove. The rows that an agent acknowledged after a
 * rollback are included with and without the flag.
 */
async function selectedFiles(fleet: Fleet, { region, agent, rollback }: RegionFlags): Promise<HeldFile[]> {
  const clusterAgents = agentsOfCluster(fleet, region);
  const agents = agent === undefined ? clusterAgents : clusterAgents.filter(({ name }) => name === agent);
  if (agent !== undefined && agents.length === 0) {
    const hint = `Its agents are ${clusterAgents.map(({ name }) => name).join(", ")}.`;
    throw new AppError("member-unknown", `${region} has no agent ${agent}`, { hint });
  }
  const { files, silent: unreachableWarnings } = await listAgentSalvageFiles(agents, {
    onWaiting: ({ name }) => note(`Waiting for ${name}, which is still saving the reverted rows.`),
  });
  for (const warning of unreachableWarnings) note(warning);
  if (unreachableWarnings.length > 0) process.exitCode = EXIT.unreachable;
  noteUnmatchedRollbacks(files, rollback ?? []);
  if (rollback === undefined) return files.filter((file) => file.rollback === null);
  return files.filter((file) => rollback.some((generation) => isOfRollback(file, generation)));
}

function isOfRollback(file: HeldFile, generation: number): boolean {
  return (file.rollback ?? file.after_rollback) === generation;
}

function noteUnmatchedRollbacks(files: readonly HeldFile[], requested: readonly number[]): void {
  for (const generation of new Set(files.flatMap(({ rollback }) => rollback ?? []))) {
    if (!requested.includes(generation))
      note(`Rows that a rollback removed are left out: select them with --rollback ${generation}.`);
  }
  for (const generation of requested) {
    if (!files.some((file) => isOfRollback(file, generation))) note(`No agent has rows for --rollback ${generation}.`);
  }
}

/**
 * Returns the agents' files that correspond to these sources, so that the agents can be told to stop reporting them. A
 * local copy is matched by reading it again, so pipes are skipped.
 */
async function matchingAgentFiles(fleet: Fleet, region: string, sources: readonly Source[]): Promise<HeldFile[]> {
  // The sources are either all local paths, or all files that agents hold.
  const paths = sources.filter((source) => typeof source === "string");
  if (paths.length === 0) return sources.filter((source) => typeof source !== "string");
  const ids = new Set(await Promise.all(paths.filter((path) => statSync(path).isFile()).map(salvageId)));
  return (await listAgentSalvageFiles(agentsOfCluster(fleet, region))).files.filter(({ id }) => ids.has(id));
}
