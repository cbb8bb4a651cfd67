/** The page of error codes and exit statuses. */
import { ERRORS, EXIT } from "@patina/base";
import { code, page, table } from "./markdown.js";

const STATUSES: Readonly<Record<keyof typeof EXIT, string>> = {
  ok: "done",
  failed: "failed, for a reason without a status of its own",
  usage: "wrong arguments",
  absent: "the app, row, region or checkpoint does not exist",
  unreachable: "an agent or a region does not answer, or is not ready",
  unconfigured: "no fleet is named",
  conflict: "the request conflicts with the present state",
  findings: "a check ran, and found a problem",
  internal: "a bug",
  interrupted: "interrupted",
};

export function errorsPage(): string {
  const statuses = Object.entries(STATUSES).map(([name, means]) => [String(EXIT[name as keyof typeof EXIT]), means]);
  const errors = Object.entries(ERRORS)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, { http, exit, means, remedy }]) => [code(name), String(http), String(exit), means, linked(remedy)]);
  return page("Errors", "packages/base/src/error-codes.ts", [
    "Every error has a code that never changes its meaning. The HTTP API sends it in a problem document (RFC 9457), with the cause in " +
      "`detail` and often a remedy in `hint`. Commands print the same three. [The client](../use/client.md#when-an-agent-fails) adds " +
      "the code `outcome-unknown`, for a write whose answer was lost.",
    "## Exit statuses",
    table(["status", "meaning"], statuses),
    "Statuses from 20 to 41 are faults of an object store or its key. Each has its own, so that a script can retry one and page a person " +
      "for another. An agent, `patina config check` and `patina join` end with 78 if the configuration cannot work.",
    "## Codes",
    table(["code", "HTTP", "exit", "meaning", "remedy"], errors),
  ]);
}

function linked(remedy: string): string {
  return remedy.replaceAll(/ops\/(runbooks\/([\w-]+)\.md)/g, "[$2](../../$1)");
}
