/**
 * Implements `patina import`, which streams a CSV, NDJSON or JSON file of any size into a table. Rows are committed in
 * batches, so an interrupted import can be continued with `--skip`. With `--corrosion`, the command instead copies the
 * tables of a Corrosion agent's database. Parsing and loading are in @patina/importer, and this file handles options,
 * Ctrl-C and reporting.
 */
import { createReadStream, statSync } from "node:fs";
import type { Readable } from "node:stream";
import type { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, messageOf, EXIT } from "@patina/base";
import { API } from "@patina/contract";
import { agentsOf, findRegionAgent, findRouter, type Fleet, GLOBAL_CLUSTER } from "@patina/operator";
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
import { parseSchema, type TableSchema } from "@patina/database";
import { systemNow } from "@patina/system";
import { type Command, InvalidArgumentError, Option } from "commander";
import { importProgress } from "./import-progress.js";
import { Rejections } from "./import-rejections.js";
import { destructive, type DestructiveFlags, planned } from "../operations/destructive.js";
import { ReportedEvent } from "../operations/operation.js";
import { onCtrlC } from "../operations/interruption.js";
import { counted, note, print, renderTable, seconds } from "../output.js";
import { collect, type CommonOptions, fleetOf, withCommon } from "./options.js";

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
Text is UTF-8 or UTF-16. NDJSON is one JSON object a line; JSON is a list of objects, or what kubectl and docker print. The
header of CSV names the columns, parted by commas, semicolons, tabs or bars. A value that its column would change is refused.
An empty field is NULL where the column may be null, else empty in a TEXT column and the default in any other.

Rows go in a hundred or so a transaction, and what is in stays in. On an error or Ctrl-C it says up to which line rows are
in: --skip with that number goes on from there. With -o json it prints a line of progress every second and one at the end.

The first invalid row ends the import. With --rejects, invalid rows are left out and written to that file as they were, with the
first line of a CSV file; the cause of each is reported. Correct them there, and import the file.

Exit status: 0 all in · 1 a row was refused · 2 a line that cannot be read · 3 no such table or region · 4 unreachable ·
7 some rows are in the --rejects file, all others in · 130 stopped by Ctrl-C`;

export function addImport(program: Command): void {
  destructive(withCommon(program.command("import")), { onlyWith: "prune" })
    .description("import a CSV, NDJSON or JSON file into a table")
    .argument("[table]")
    .argument("[file]", "a file, or - for standard input", "-")
    .option("--region <region>", "into this region")
    .option("--global", "into the global tier")
    .addOption(new Option("--format <format>", "by the file's name when left out").choices(IMPORT_FORMATS))
    .option("--encoding <name>", "of a file that is not Unicode, such as windows-1252")
    .addOption(
      new Option("--decimal <sign>", "of numbers in CSV; allows separators of thousands").choices(["point", "comma"]),
    )
    .option("--null <text>", "a CSV field that stands for no value; repeat for more", collect)
    .option(
      "--map <column=field>",
      "fill a column from another field, or from a path in JSON; repeat for more",
      collect,
    )
    .option("--ignore-unknown", "leave out fields for which the table has no column")
    .option("--allow-empty", "accept a file without any text")
    .option(
      "--skip <lines>",
      "skip this many lines, or objects of a JSON document, which were imported before",
      lineCount,
      0,
    )
    .option("--rejects <file>", "go on after invalid rows, and write them to this new file")
    .addOption(
      new Option("--corrosion <file>", "instead: copy all tables of a Corrosion agent's database").conflicts([
        "rejects",
        "map",
        "skip",
        "format",
      ]),
    )
    .option("--prune", "with --corrosion: also delete the rows that it does not have")
    .option("--allow-gaps", "with --prune: go on although that agent has not caught up")
    .option("--without <table>", "with --corrosion: leave this table out; repeat for more", collect)
    .addHelpText("after", HELP)
    .action(importAny);
}

async function importAny(
  table: string | undefined,
  file: string,
  options: ImportFlags & DestructiveFlags,
): Promise<void> {
  const { corrosion, prune: isPruned = false, allowGaps: allowsGaps = false, without = [] } = options;
  const isOfCorrosion = corrosion !== undefined || isPruned || allowsGaps || without.length > 0;
  if (table !== undefined && !isOfCorrosion) return importFile(table, file, options);
  if (table !== undefined || corrosion === undefined) {
    throw new AppError("bad-request", "name a table, or a database of Corrosion", {
      hint: "Write `import TABLE FILE` or `import --corrosion FILE [--prune]`.",
    });
  }
  const fleet = await fleetOf(options);
  const connect = connectorOf(fleet, options);
  const event = new ReportedEvent(fleet, options.region ?? GLOBAL_CLUSTER, "import", `${corrosion}, with --prune`);
  const confirm = async (deletions: ReadonlyMap<string, number>): Promise<boolean> => {
    const plan = [...deletions].map(
      ([name, rows]) => `copy ${name}, and delete its ${counted(rows, "row")} that Corrosion lacks`,
    );
    const isReal = await planned(options, plan);
    if (isReal) await event.begin("What is written stays so. The same command does the rest.");
    return isReal;
  };
  const wanted = { isPruned, allowsGaps, without, confirm, onNote: note };
  const copied = await event.around(async () => copyCorrosion(corrosion, connect, wanted));
  print(options.output, copied, () => renderTable(["table", "rows", "changed", "deleted"], copied.map(Object.values)));
}

async function importFile(table: string, file: string, options: ImportFlags): Promise<void> {
  const format = formatOf(file, options.format);
  const connect = connectorOf(await fleetOf(options), options);
  const schema = await tableOf(await connect(), table);
  const { input, bytes, bytesRead } = open(file);
  const rejects = options.rejects === undefined ? undefined : new RejectsFile(options.rejects);
  const rejections = new Rejections(options.output);
  let isStopped = false;
  const stopListening = onCtrlC(() => {
    isStopped = true; // The current request still completes. A second Ctrl-C exits immediately.
    input.destroy();
  });
  const progress = importProgress(options.output, bytes);
  const beganMs = systemNow().monotonicMs;
  let last: LoadState = { line: options.skip, read: 0, changed: 0, rejected: 0 };
  const end = (how: End): void => {
    progress.end();
    rejects?.close();
    rejections.end(options.rejects ?? "");
    report(options, last, beganMs, how);
  };
  try {
    last = await loadTable({
      table,
      lines: sourceLines(input, schema, {
        ...options,
        format,
        onHeader: (header) => rejects?.setHeader(header),
        onNote: note,
      }),
      skip: options.skip,
      connect,
      isStopped: () => isStopped,
      onProgress: (state) => progress.update((last = state), bytesRead()),
      ...(rejects && { onRejected: (error, row) => (rejects.add(row), rejections.add(error)) }),
    });
  } catch (thrown) {
    end("failed");
    throw unreadableFile(thrown, file);
  } finally {
    stopListening();
    input.destroy(); // An open pipe would keep the process alive.
  }
  end(isStopped ? "stopped" : "done");
  if (isStopped) process.exitCode = EXIT.interrupted;
  else if (last.rejected > 0) process.exitCode = EXIT.findings;
}

type End = "done" | "stopped" | "failed";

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

function connectorOf(fleet: Fleet, { region, global }: ImportFlags): () => Promise<PatinaClient> {
  if ((region === undefined) === (global !== true)) {
    throw new AppError("bad-request", "the target is missing: --region REGION or --global", {
      hint: "Give one of the two.",
    });
  }
  if (region === undefined) return () => findRouter(fleet);
  // Throws if the region is unknown.
  agentsOf(fleet, region);
  return () => findRegionAgent(fleet, region);
}

async function tableOf(client: PatinaClient, name: string): Promise<TableSchema> {
  const { sql } = await client.call(API.getSchema);
  const { tables } = parseSchema(sql);
  const table = tables.find((it) => it.name === name);
  if (table !== undefined) return table;
  throw new AppError("table-unknown", `no such table: ${name}`, {
    hint: `The tables are ${tables.map((it) => it.name).join(", ")}.`,
  });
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

interface Opened {
  readonly input: Readable;
  /** The file's size. Undefined for standard input. */
  readonly bytes: number | undefined;
  readonly bytesRead: () => number;
}

function open(file: string): Opened {
  if (file === "-") return { input: process.stdin, bytes: undefined, bytesRead: () => 0 };
  try {
    const { size } = statSync(file);
    const input = createReadStream(file, { highWaterMark: 256 << 10 });
    return { input, bytes: size, bytesRead: () => input.bytesRead };
  } catch (cause) {
    throw new AppError("bad-request", `cannot read ${file}: ${messageOf(cause)}`, { cause, hint: "Name a file." });
  }
}

function unreadableFile(thrown: unknown, file: string): AppError {
  if (thrown instanceof AppError)
    return thrown.code === "bad-request" || "line" in thrown.details ? withFile(file, thrown) : thrown;
  const { message } = asAppError(thrown);
  return new AppError("bad-request", `cannot read ${file}: ${message}`, { cause: thrown, hint: "Name a file." });
}

function lineCount(text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("It is a number of lines.");
}
