/**
 * Builds the Commander program for `patina`. It adds the commands, and gives each one its help examples, suggestions
 * for usage errors, and the check against conflicting regions. `main.ts` runs the program, and the manual's command
 * reference is generated from it.
 */
import { readFileSync } from "node:fs";
import { Command } from "commander";
import { addCommands } from "./commands.ts";
import { commandsIn } from "./help/command-tree.ts";
import { examplesText } from "./help/examples.ts";
import { withGuess } from "./help/guesses.ts";
import { refuseTwoRegions } from "./options/region-option.ts";
import { note } from "./output.ts";

const { version } = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8")) as {
  version: string;
};

const STATUS_HELP = `
Exit status: 0 success · 1 failure · 2 usage error · 3 not found · 4 unreachable · 5 no fleet specified · 6 conflict ·
7 a check found a problem · 20–41 object store or key error · 70 internal error (see ops/guide/reference/errors.md)`;

/** Loads only the commands that the `decidingWord` of a command line needs, or all of them if `word` is undefined. */
export async function programFor(
  word: string | undefined,
  printError: (text: string) => void = note,
): Promise<Command> {
  const program = new Command("patina")
    .description("Patina is a multi-region service discovery system.")
    .version(version)
    .showSuggestionAfterError()
    // Commander exits with 1 for usage errors. This command has its own exit status for them.
    .exitOverride();
  await addCommands(program, word);
  for (const command of commandsIn(program)) {
    refuseTwoRegions(command);
    command.configureOutput({ outputError: (text) => printError(withGuess(command, text.trimEnd())) });
    command.addHelpText("after", () => examplesText(command));
  }
  return program.addHelpText("after", STATUS_HELP);
}
