/**
 * Defines `patina import`, which has two modes. `import TABLE FILE` streams a file into a table, and is implemented in
 * `import-file.ts`. `import --corrosion FILE` copies all tables from the database of an agent of Corrosion, Fly.io's
 * service discovery system. With `--prune`, the copy also deletes rows, so it shows a plan and records an audit event.
 */
import { AppError } from "@patina/base";
import { copyCorrosion, IMPORT_FORMATS } from "@patina/importer";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { type Command, InvalidArgumentError, Option } from "commander";
import { withDestructiveOptions, type DestructiveFlags, confirmUnlessDryRun } from "../operations/destructive.js";
import { CommandAuditEvent } from "../operations/operation.js";
import { counted, note, print, renderTable } from "../output.js";
import { type FileImportFlags, importFile, agentFinder } from "./import-file.js";
import { collect, loadFleet, withCommon } from "./options.js";

interface ImportFlags extends FileImportFlags {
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
    .description("import a CSV, NDJSON or JSON file into a table")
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
  // This only prepares the audit event. Nothing is recorded unless `event.begin` is called.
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
  // The outcome is recorded only if `confirm` has begun the audit event.
  const copied = await event.runAndRecordOutcome(async () => copyCorrosion(corrosion, connect, wanted));
  print(options.output, copied, () => renderTable(["table", "rows", "changed", "deleted"], copied.map(Object.values)));
}

function lineCount(text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("It must be a number of lines.");
}
