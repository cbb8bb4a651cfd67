/** The `patina` command: parses the arguments, runs one command and sets the exit status. */
import { readFileSync } from "node:fs";
import { asAppError, ERRORS, EXIT } from "@patina/base";
import { Command, CommanderError } from "commander";
import { pc } from "./colours.js";
import { commandsFor } from "./commands.js";
import { note } from "./output.js";
import { withCommentsAsSql } from "./sql-comments.js";

const { version } = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8")) as {
  version: string;
};

const STATUS_HELP = `
Exit status: 0 done · 1 failed · 2 usage · 3 not there · 4 unreachable · 5 no fleet named · 6 conflict · 7 check found something wrong · 70 internal
20–41 an object store or its key, a status each (ops/guide/operate/checkpoints.md)`;

const program = new Command("patina")
  .description("Patina, a regional cluster control plane: where does each app run?")
  .version(version)
  .configureOutput({ outputError: (text) => note(text.trimEnd()) })
  .showSuggestionAfterError()
  .addHelpText("after", STATUS_HELP);

for (const add of await commandsFor(process.argv[2])) add(program);
exitByOverride(program);

// A reader that closes the pipe early (`| head`) must not end a restore that is under way.
for (const stream of [process.stdout, process.stderr]) {
  stream.on("error", (thrown: NodeJS.ErrnoException) => {
    if (thrown.code !== "EPIPE") throw thrown;
  });
}

try {
  await program.parseAsync(withCommentsAsSql(process.argv));
} catch (thrown) {
  process.exitCode = report(thrown);
}

/** Commander exits with 1 for usage errors. This command has its own exit status for them. */
function exitByOverride(command: Command): void {
  command.exitOverride();
  for (const child of command.commands) exitByOverride(child);
}

function report(thrown: unknown): number {
  if (thrown instanceof CommanderError) return thrown.exitCode === 0 ? EXIT.ok : EXIT.usage;
  const error = asAppError(thrown);
  note(`${pc.red(error.code)}: ${error.message}`);
  if (error.hint !== undefined) note(pc.dim(`  ${error.hint}`));
  if (error.code === "internal" && error.cause instanceof Error) note(pc.dim(error.cause.stack ?? ""));
  return ERRORS[error.code].exit;
}
