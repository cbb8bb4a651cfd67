/** Runs the commands that Patina suggests, as a reader would who pastes them into a shell. */
import { must } from "@patina/base";
import { type Fleet, PATINA, runCommand } from "@patina/testkit";

/** Finds the first command in `screen` that begins with these words, and ends at a backtick or with its line. Returns all that it prints. */
export async function runSuggested(fleet: Fleet, screen: string, words: string): Promise<string> {
  const command = must(new RegExp(`patina ${words}[^\`\\n]*`).exec(screen)?.[0], `\`patina ${words}\` in:\n${screen}`);
  const script = `patina() { "${process.execPath}" "${PATINA}" "$@"; }; ${command} 2>&1`;
  return (await runCommand("sh", ["-c", script], fleet.env)).stdout;
}

/** Previews the undo that `apps explain` has suggested, and runs the command that the preview prints. */
export async function undoAsSuggested(fleet: Fleet, explained: string): Promise<string> {
  return runSuggested(fleet, await runSuggested(fleet, explained, "region undo .* --dry-run"), "region undo .* --yes");
}
