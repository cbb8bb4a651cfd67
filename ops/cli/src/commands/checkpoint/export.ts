/**
 * Implements `patina checkpoint export URL FILE`, which writes the data of a checkpoint to a plain SQLite file. An
 * operator can then inspect a region's earlier state with any SQLite client. The command reads only the object store,
 * so it works without a running agent.
 */
import { exportCheckpoint, removeOwnTempDirs } from "@patina/restore";
import { type Command, Option } from "commander";
import { withSavedSecrets } from "../../contexts/directory-store.ts";
import { removeOnInterrupt } from "../../operations/interruption.ts";
import { outputOption } from "../../options/output-option.ts";
import { globalOption } from "../../options/region-option.ts";
import { checkpointArgument } from "../../options/typed-times.ts";
import { note, type OutputFormat, print, renderTable } from "../../output.ts";

interface ExportFlags {
  readonly region: string;
  readonly at: string;
  readonly keyFile?: string;
  readonly replace?: boolean;
  readonly output: OutputFormat;
}

export function addCheckpointExport(checkpoint: Command): void {
  checkpoint
    .command("export")
    .description("export a region's checkpoint as a plain SQLite file, without needing a running agent")
    .argument("<url>", "the checkpoint store: s3://bucket/prefix?… or file:///directory")
    .argument("<file>", "the SQLite file to write")
    .requiredOption("--region <region>", "the region to export")
    .addOption(globalOption())
    .option(
      "--at <time>",
      "a checkpoint id, `latest`, or a time, which selects the newest checkpoint up to that time",
      checkpointArgument,
      "latest",
    )
    .addOption(
      new Option("--key-file <file>", "the key file, if the store is signed or encrypted").env(
        "PATINA_CHECKPOINT_KEY_FILE",
      ),
    )
    .option("--replace", "replace the file if it exists")
    .addOption(outputOption())
    .action(exportTo);
}

async function exportTo(
  url: string,
  file: string,
  { region, at, keyFile, replace, output }: ExportFlags,
): Promise<void> {
  removeOnInterrupt(removeOwnTempDirs);
  const exported = await exportCheckpoint({
    url,
    ...(await withSavedSecrets(url, { keyFile })),
    cluster: region,
    at,
    file,
    mayReplace: replace === true,
    onDamaged: ({ checkpoint, reason }) => note(`${checkpoint} is damaged, and is left out: ${reason}`),
  });
  print(output, exported, () => {
    const { checkpoint, takenAt, rows } = exported;
    return `${file} has ${region} as of ${takenAt} (${checkpoint})\n${renderTable(["table", "rows"], Object.entries(rows))}`;
  });
}
