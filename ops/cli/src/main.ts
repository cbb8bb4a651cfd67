/**
 * The entry point of the `patina` command. It parses the arguments and runs one command. If the command throws, this
 * file prints the error with its hint, and sets the exit status that belongs to the error's code.
 */
import { asAppError, ERRORS, EXIT } from "@patina/base";
import { raiseConnectAttemptTimeout } from "@patina/system";
import { CommanderError } from "commander";
import { pc } from "./colours.ts";
import { decidingWord } from "./commands.ts";
import { expandShorthands } from "./help/guesses.ts";
import { note } from "./output.ts";
import { programFor } from "./program.ts";
import { withCommentsAsSql } from "./sql-comments.ts";

raiseConnectAttemptTimeout();
// Keep SQL that begins with a `--` comment from being parsed as an option, and turn a bare `apps` into `apps list`.
const argv = expandShorthands(withCommentsAsSql(process.argv));
const program = await programFor(decidingWord(argv.slice(2)));

// A reader that closes the pipe early, such as `head`, must not abort a running restore.
process.stdout.on("error", (thrown: NodeJS.ErrnoException) => {
  if (thrown.code !== "EPIPE") throw thrown;
});
// A registrar or an agent must keep running if its log cannot be written, for example on a full disk.
process.stderr.on("error", () => undefined);

try {
  await program.parseAsync(argv);
} catch (thrown) {
  process.exitCode = report(thrown);
}
// Unfinished connection attempts would delay the exit. The check avoids loading the client for commands that opened no
// connection.
if (process.getActiveResourcesInfo().includes("TCPSocketWrap"))
  (await import("@patina/api/client")).dropOpeningConnections();

/** Prints the error, unless Commander has already done so, and returns the exit status. */
function report(thrown: unknown): number {
  if (thrown instanceof CommanderError) return thrown.exitCode === 0 ? EXIT.ok : EXIT.usage;
  const error = asAppError(thrown);
  note(`${pc.red(error.code)}: ${error.message}`, "error");
  if (error.hint !== undefined) note(pc.dim(`  ${error.hint}`), "error");
  if (error.code === "internal" && error.cause instanceof Error) note(pc.dim(error.cause.stack ?? ""), "error");
  return ERRORS[error.code].exit;
}
