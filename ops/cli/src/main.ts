/** The `patina` command: parses the arguments, runs one command and sets the exit status. */
import { asAppError, ERRORS, EXIT } from "@patina/base";
import { waitForFarAddresses } from "@patina/system";
import { CommanderError } from "commander";
import { pc } from "./colours.js";
import { withObviousMeaning } from "./help/guesses.js";
import { note } from "./output.js";
import { programFor } from "./program.js";
import { withCommentsAsSql } from "./sql-comments.js";

waitForFarAddresses();
const argv = withObviousMeaning(withCommentsAsSql(process.argv));
const program = await programFor(argv[2]);

// A reader that closes the pipe early (`| head`) must not end a restore that is under way.
process.stdout.on("error", (thrown: NodeJS.ErrnoException) => {
  if (thrown.code !== "EPIPE") throw thrown;
});
// A registrar or an agent must outlive its log, which may be on a full disk.
process.stderr.on("error", () => undefined);

try {
  await program.parseAsync(argv);
} catch (thrown) {
  process.exitCode = report(thrown);
}
// Commands without a connection do not load the client.
if (process.getActiveResourcesInfo().includes("TCPSocketWrap"))
  (await import("@patina/api/client")).dropOpeningConnections();

function report(thrown: unknown): number {
  if (thrown instanceof CommanderError) return thrown.exitCode === 0 ? EXIT.ok : EXIT.usage;
  const error = asAppError(thrown);
  note(`${pc.red(error.code)}: ${error.message}`, "error");
  if (error.hint !== undefined) note(pc.dim(`  ${error.hint}`), "error");
  if (error.code === "internal" && error.cause instanceof Error) note(pc.dim(error.cause.stack ?? ""), "error");
  return ERRORS[error.code].exit;
}
