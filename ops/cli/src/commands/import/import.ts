/**
 * Implements `patina import`, which has two modes. `import TABLE FILE` streams a file into a table. `import --corrosion
 * FILE` copies all tables from the database of an agent of Corrosion, Fly.io's service discovery system. With
 * `--prune`, the copy also deletes rows, so it shows a plan and records an audit event.
 */
import { createReadStream, statSync } from "node:fs";
import type { Readable } from "node:stream";
import type { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, EXIT, messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { parseSchema, type TableSchema } from "@patina/database";
import {
  copyCorrosion,
  IMPORT_FORMATS,
  type ImportFormat,
  type LoadState,
  loadTable,
  type ReadFlags,
  RejectsFile,
  sourceLines,
  withFile,
} from "@patina/importer";
import { agentsOf, findRegionAgent, findRouter, type Fleet, GLOBAL_CLUSTER } from "@patina/operator";
import { systemNow } from "@patina/system";
import { type Command, InvalidArgumentError, Option } from "commander";
import { withDestructiveOptions, type DestructiveFlags, confirmUnlessDryRun } from "../../operations/destructive.ts";
import { onCtrlC } from "../../operations/interruption.ts";
import { CommandAuditEvent } from "../../operations/operation.ts";
import { collect, type CommonOptions, loadFleet, withCommon } from "../../options/options.ts";
import { counted, note, print, renderTable, seconds } from "../../output.ts";
import { openProgressLine } from "../../progress-line.ts";
import { importProgress, Rejections } from "./progress.ts";

interface ImportFlags extends CommonOptions, ReadFlags {
  readonly region?: string;
  readonly global?: boolean;
  readonly skip: number;
  readonly rejects?: string;
  readonly corrosion?: string;
  readonly prune?: boolean;
  readonly allowGaps?: boolean;
  readonly without?: readonly string[];
}

const HELP = `
Formats:
  Text must be UTF-8 or UTF-16, unless you pass --encoding. NDJSON has one JSON object per line. JSON is a list of
  objects, or the output of kubectl or docker. CSV needs a header with the column names, separated by commas,
  semicolons, tabs or vertical bars.

Values:
  A value is rejected if its column cannot store it unchanged. An empty field becomes NULL if the column allows that.
  Otherwise it becomes an empty string in a TEXT column, and the default value in any other column.

Progress:
  Rows are committed in transactions of about a hundred, and are kept if the import fails later. After an error or
  Ctrl-C, the command prints the last imported line. Pass that number to --skip to continue. With -o json, the command
  prints a progress line every second, and a summary at the end.

Invalid rows:
  The import stops at the first invalid row. With --rejects, it reports each invalid row, copies it to that file (after
  the CSV header, if any), and continues. Correct the rows in that file, and then import it.

Exit status:
  0    all rows were imported
  1    a row was rejected
  2    a line could not be parsed
  3    the table or region does not exist
  4    no agent is reachable
  7    some rows were written to the --rejects file, and all others were imported
  130  the import was stopped by Ctrl-C`;

export function addImport(program: Command): void {
  withDestructiveOptions(withCommon(program.command("import")), { onlyWith: "prune" })
    .argument("[table]", "the table to import into")
    .argument("[file]", "the file to import, or - for standard input", "-")
    .option("--region <region>", "import into this region")
    .option("--global", "import into the global tier")
    .addOption(
      new Option("--format <format>", "the input format, if the file's extension does not show it").choices(
        IMPORT_FORMATS,
      ),
    )
    .option("--encoding <name>", "the encoding of a file that is not Unicode, such as windows-1252")
    .addOption(
      new Option(
        "--decimal <sign>",
        "the decimal separator in CSV numbers; setting it also allows thousands separators",
      ).choices(["point", "comma"]),
    )
    .option("--null <text>", "treat this text in a CSV field as a missing value (repeatable)", collect)
    .option(
      "--map <column=field>",
      "fill a column from a field with another name, or from a JSON path (repeatable)",
      collect,
    )
    .option("--ignore-unknown", "ignore fields for which the table has no column")
    .option("--allow-empty", "accept an empty file")
    .option(
      "--skip <lines>",
      "skip this many lines (or objects of a JSON document), to continue an interrupted import",
      lineCount,
      0,
    )
    .option("--rejects <file>", "write invalid rows to this new file and continue, instead of stopping")
    .addOption(
      new Option(
        "--corrosion <file>",
        "copy all tables from this Corrosion database, instead of importing a file",
      ).conflicts(["rejects", "map", "skip", "format"]),
    )
    .option("--prune", "with --corrosion: also delete rows that are not in the Corrosion database")
    .option("--allow-gaps", "with --prune: continue even if the Corrosion agent has not caught up with its cluster")
    .option("--without <table>", "with --corrosion: skip this table (repeatable)", collect)
    .addHelpText("after", HELP)
    .action(importAny);
}

async function importAny(
  table: string | undefined,
  file: string,
  options: ImportFlags & DestructiveFlags,
): Promise<void> {
  const { corrosion, prune, allowGaps, without } = options;
  const hasCorrosionFlag = [corrosion, prune, allowGaps, without].some((flag) => flag !== undefined);
  if (table !== undefined && !hasCorrosionFlag) return importFile(table, file, options);
  if (table !== undefined || corrosion === undefined) {
    throw new AppError("bad-request", "specify either a table or a Corrosion database", {
      hint: "Write `import TABLE FILE` or `import --corrosion FILE [--prune]`.",
    });
  }
  return importCorrosion(corrosion, options);
}

async function importCorrosion(corrosion: string, options: ImportFlags & DestructiveFlags): Promise<void> {
  const { prune: isPruned = false, allowGaps: allowsGaps = false, without = [] } = options;
  const fleet = await loadFleet(options);
  const connect = agentFinder(fleet, options);
  const event = new CommandAuditEvent(fleet, options.region ?? GLOBAL_CLUSTER, "import", `${corrosion}, with --prune`);
  // `copyCorrosion` calls `confirm` only with `--prune`, before the first write. A copy without `--prune` therefore
  // records no audit event. Nor does a dry run, for which `confirmUnlessDryRun` returns false.
  const confirm = async (deletions: ReadonlyMap<string, number>): Promise<boolean> => {
    const plan = [...deletions].map(
      ([name, rows]) => `copy ${name}, and delete its ${counted(rows, "row")} that Corrosion lacks`,
    );
    const shouldProceed = await confirmUnlessDryRun(options, plan);
    if (shouldProceed)
      await event.begin("The rows that were already written are kept. Run the command again to copy the rest.");
    return shouldProceed;
  };
  const wanted = { isPruned, allowsGaps, without, confirm, onNote: note };
  const copied = await event.runAndRecordOutcome(async () => copyCorrosion(corrosion, connect, wanted));
  print(options.output, copied, () => renderTable(["table", "rows", "changed", "deleted"], copied.map(Object.values)));
}

function lineCount(text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("It must be a number of lines.");
}

type End = "done" | "stopped" | "failed";

/**
 * Rows are committed in batches, and are kept however the import ends. If it fails or is stopped after line 5000, the
 * summary tells the operator to continue with `--skip 5000`.
 */
async function importFile(table: string, file: string, options: ImportFlags): Promise<void> {
  const format = formatOf(file, options.format);
  const connect = agentFinder(await loadFleet(options), options);
  const schema = await fetchTableSchema(await connect(), table);
  const terminal = await openProgressLine();
  const { input, bytes, bytesRead } = openInput(file);

  const rejects = options.rejects === undefined ? undefined : new RejectsFile(options.rejects);
  const rejections = new Rejections(options.output);
  let isStopped = false;
  const stopListening = onCtrlC(() => {
    isStopped = true; // The current request still completes. A second Ctrl-C exits immediately.
    input.destroy();
  });
  const progress = importProgress(options.output, bytes, terminal);
  const beganMs = systemNow().monotonicMs;
  let latestState: LoadState = { line: options.skip, read: 0, changed: 0, rejected: 0 };
  const end = (how: End): void => {
    progress.end();
    rejects?.close();
    rejections.end(options.rejects ?? "");
    report(options, latestState, beganMs, how);
  };
  const onProgress = (state: LoadState): void => {
    latestState = state;
    progress.update(state, bytesRead());
  };
  const onRejected: Parameters<typeof loadTable>[0]["onRejected"] = (error, row) => {
    rejects?.add(row);
    rejections.add(error);
  };

  try {
    const lines = sourceLines(input, schema, {
      ...options,
      format,
      onHeader: (header) => rejects?.setHeader(header),
      onNote: note,
    });
    const load = { table, lines, skip: options.skip, connect, isStopped: () => isStopped, onProgress };
    // Without `onRejected`, the load stops at the first invalid row.
    latestState = await loadTable(rejects === undefined ? load : { ...load, onRejected });
  } catch (thrown) {
    end("failed");
    throw unreadableFile(thrown, file);
  } finally {
    stopListening();
    input.destroy(); // An open pipe would keep the process alive.
  }
  end(isStopped ? "stopped" : "done");
  if (isStopped) process.exitCode = EXIT.interrupted;
  else if (latestState.rejected > 0) process.exitCode = EXIT.findings;
}

/** Returns a function that finds a reachable agent in the target cluster. */
export function agentFinder(
  fleet: Fleet,
  { region, global }: Pick<ImportFlags, "region" | "global">,
): () => Promise<PatinaClient> {
  // The argument parser has already rejected a conflict such as `--global --region iad`.
  if (global === true) return () => findRouter(fleet);
  if (region === undefined) {
    throw new AppError("bad-request", "the target is missing: --region REGION or --global", {
      hint: "Give one of the two.",
    });
  }
  // Throws if the region is unknown.
  agentsOf(fleet, region);
  return () => findRegionAgent(fleet, region);
}

async function fetchTableSchema(client: PatinaClient, name: string): Promise<TableSchema> {
  const { sql } = await client.call(API.getSchema);
  const { tables } = parseSchema(sql);
  const table = tables.find((it) => it.name === name);
  if (table !== undefined) return table;
  throw new AppError("table-unknown", `no such table: ${name}`, {
    hint: `The tables are ${tables.map((it) => it.name).join(", ")}.`,
  });
}

/** Reports how much was imported, also after an error or Ctrl-C. */
function report({ output }: ImportFlags, state: LoadState, beganMs: number, end: End): void {
  const elapsedMs = Math.max(1, systemNow().monotonicMs - beganMs);
  const { line, read, changed, rejected } = state;
  if (output === "json") {
    const rows = { rows_read: read, rows_changed: changed, rows_rejected: rejected };
    process.stdout.write(`${JSON.stringify({ end, committed_lines: line, ...rows, time: elapsedMs / 1000 })}\n`);
  } else {
    const rate = Math.round((read * 1000) / elapsedMs);
    process.stdout.write(`${counted(read, "row")} read, ${changed} changed, in ${seconds(elapsedMs)} (${rate}/s)\n`);
  }
  if (end !== "done" && line > 0)
    note(
      `rows up to ${state.countsObjects === true ? "object" : "line"} ${line} were imported: continue with --skip ${line}`,
    );
}

interface Opened {
  readonly input: Readable;
  /** The file's size. Undefined for standard input. */
  readonly bytes: number | undefined;
  readonly bytesRead: () => number;
}

function openInput(file: string): Opened {
  if (file === "-") return { input: process.stdin, bytes: undefined, bytesRead: () => 0 };
  try {
    const { size } = statSync(file);
    const input = createReadStream(file, { highWaterMark: 256 << 10 });
    return { input, bytes: size, bytesRead: () => input.bytesRead };
  } catch (cause) {
    throw new AppError("bad-request", `cannot read ${file}: ${messageOf(cause)}`, { cause, hint: "Name a file." });
  }
}

/**
 * Chooses the format from `--format` or the file's extension. Returns undefined for a pipe, whose format is detected
 * from its content.
 */
function formatOf(file: string, format: ImportFormat | undefined): ImportFormat | undefined {
  if (format !== undefined || file === "-" || file.startsWith("/dev/")) return format;
  if (/\.(csv|tsv|psv|tab|txt)$/i.test(file)) return "csv";
  if (/\.json$/i.test(file)) return "json";
  if (/\.(ndjson|jsonl)$/i.test(file)) return "ndjson";
  throw new AppError("bad-request", `the name ${file} has no known extension`, {
    hint: "Add --format csv, ndjson or json. Unpack an archive first, and save a workbook as CSV.",
  });
}

/**
 * Adds the file's name to errors about the input. Other errors from Patina, such as an unreachable agent, are
 * unchanged.
 */
function unreadableFile(thrown: unknown, file: string): AppError {
  if (thrown instanceof AppError)
    return thrown.code === "bad-request" || "line" in thrown.details ? withFile(file, thrown) : thrown;
  const { message } = asAppError(thrown);
  return new AppError("bad-request", `cannot read ${file}: ${message}`, { cause: thrown, hint: "Name a file." });
}
