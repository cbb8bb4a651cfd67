/**
 * Implements `patina checkpoint share URL --group GROUP`, for a checkpoint store that is a directory. Agents and
 * operators run as different Unix users, but all need to read and write the store. The command gives one group that
 * access, and denies it to everyone else except the files' owners.
 */
import { EXIT } from "@patina/base";
import { directoryOf, shareDirectory, type ShareReport } from "@patina/checkpoint";
import { groupIdOf } from "@patina/provisioning";
import type { Command } from "commander";
import { type OutputFormat, print } from "../output.js";
import { outputOption } from "./output-option.js";

export function addCheckpointShare(checkpoint: Command): void {
  checkpoint
    .command("share")
    .description(
      "give a Unix group read and write access to a store's directory, and deny it to other users (run as root)",
    )
    .argument("<url>", "the checkpoint store, as file:///directory")
    .requiredOption("--group <group>", "the name or id of the group that agents and operators are members of")
    .addOption(outputOption())
    .action(share);
}

async function share(url: string, { group, output }: { group: string; output: OutputFormat }): Promise<void> {
  const directory = directoryOf(url);
  const gid = groupIdOf(group);
  const sharing = await shareDirectory(directory, gid);
  print(output, { directory, gid, ...sharing }, () => textOf(directory, gid, sharing));
  if (sharing.skipped.length > 0) process.exitCode = EXIT.findings;
}

function textOf(directory: string, gid: number, { changed, skipped }: ShareReport): string {
  const lines = skipped.map(({ path, reason }) => `skipped ${path}: it is ${reason}\n`);
  const entries = changed === 1 ? "1 entry was" : `${changed} entries were`;
  return `${lines.join("")}${directory} is shared with the group ${gid}; ${entries} changed\n`;
}
