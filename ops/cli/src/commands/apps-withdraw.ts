/**
 * Implements `patina apps withdraw`, which confirms that a region really has lost many apps at once. One agent of each
 * region, the publisher (`border` in the API), sends the region's list of apps to the global index. It holds back a
 * mass removal, in case that is a mistake. This command counts the held-back apps, asks the operator, and then lets the
 * removals through.
 */
import { PatinaClient } from "@patina/api/client";
import { messageOf, EXIT } from "@patina/base";
import { API } from "@patina/contract";
import { agentsOf, bestQueryTargets } from "@patina/operator";
import { confirmOrReportDryRun, type DestructiveFlags } from "../operations/destructive.js";
import { counted, note, print } from "../output.js";
import { type CommonOptions, loadFleet } from "./options.js";

const COUNT_TIMEOUT_MS = 3000;

/**
 * Sends the confirmation to every agent of the region, because each one holds back the removals, and any of them may
 * become the publisher.
 */
export async function withdrawApps(options: CommonOptions & DestructiveFlags & { region: string }): Promise<void> {
  const fleet = await loadFleet(options);
  const agents = agentsOf(fleet, options.region);
  if ((await bestQueryTargets(fleet)).kind === "standalone")
    note("A standalone fleet has no index, so its apps disappear with their rows and need no confirmation.");
  // Failures are ignored while counting. Unreachable agents are reported after the confirmation below.
  const publishers = await Promise.allSettled(
    agents.map(async ({ api }) => new PatinaClient(api).call(API.getBorder, { timeoutMs: COUNT_TIMEOUT_MS })),
  );
  // Each agent reports how many removals it is holding back. These are the same apps, so the counts are not added up.
  const heldBackApps = Math.max(0, ...publishers.map((it) => (it.status === "fulfilled" ? it.value.held : 0)));
  if (
    !(await confirmOrReportDryRun(options, [
      `remove ${counted(heldBackApps, "app")} of ${options.region} from the index`,
    ]))
  )
    return;
  const confirmations = agents.map(async ({ api }) => new PatinaClient(api).call(API.confirmWithdrawals));
  const outcomes = await Promise.allSettled(confirmations);
  const confirmedCounts = outcomes.flatMap((outcome) =>
    outcome.status === "fulfilled" ? [outcome.value.confirmed] : [],
  );
  outcomes.forEach((outcome, i) => {
    if (outcome.status === "rejected") note(`missing ${agents[i]?.name}: ${messageOf(outcome.reason)}`);
  });
  if (confirmedCounts.length < agents.length) process.exitCode = EXIT.unreachable;
  const apps = Math.max(0, ...confirmedCounts);
  print(
    options.output,
    { region: options.region, confirmed: apps },
    () => `${apps} apps are gone from ${options.region}\n`,
  );
}
