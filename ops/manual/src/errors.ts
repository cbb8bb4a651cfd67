/** The page of error codes and exit statuses. */
import { ERRORS, EXIT } from "@patina/base";
import { code, linkTo, page, table } from "./markdown.ts";

const STATUSES: Readonly<Record<keyof typeof EXIT, string>> = {
  ok: "The command succeeded.",
  failed: "The command failed, and no more specific status applies.",
  usage: "The command's arguments are invalid.",
  absent: "The app, row, region or checkpoint does not exist.",
  unreachable: "An agent or a region is unreachable, or is not ready.",
  unconfigured: "No fleet was specified.",
  conflict: "The request conflicts with the current state.",
  findings: "A check ran, and found a problem.",
  internal: "An internal error occurred, which is a bug in Patina.",
  interrupted: "The command was interrupted.",
};

export function errorsPage(): string {
  const statuses = Object.entries(STATUSES).map(([name, means]) => [String(EXIT[name as keyof typeof EXIT]), means]);
  const errors = Object.entries(ERRORS)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, { http, exit, means, remedy }]) => [code(name), String(http), String(exit), means, linked(remedy)]);
  return page("Errors", "packages/base/src/error-codes.ts", [
    "Use this page to look up what an error code or an exit status means, and how to fix the error.",
    "Every error has a code, whose meaning never changes. The HTTP API returns the code in a problem document " +
      "(RFC 9457), with the cause in `detail` and often a remedy in `hint`. Commands also print the code, the cause " +
      "and the remedy. [The TypeScript client](../use/client.md#when-an-agent-fails) has one additional code, " +
      "`outcome-unknown`, for a write whose response was lost.",
    "## Exit statuses",
    table(["Status", "Meaning"], statuses),
    "Exit statuses 20 to 41 indicate a fault in the object store or its key. Each fault has its own status, so " +
      "that a script can decide whether to retry or to page an operator.",
    "If an agent's configuration is unusable, the agent, `patina config check` and `patina join` all exit with " +
      "status 78.",
    "## Codes",
    table(["Code", "HTTP status", "Exit status", "Meaning", "Remedy"], errors),
  ]);
}

function linked(remedy: string): string {
  return remedy.replaceAll(/ops\/runbooks\/[\w-]+\.md/g, (path) => linkTo(path));
}
