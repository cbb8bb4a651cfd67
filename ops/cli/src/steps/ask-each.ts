/**
 * Sends the same request to several agents in parallel. Commands use this for state that each agent keeps separately,
 * such as its quarantine, where one failed agent should not hide the results of the others.
 */
import { PatinaClient } from "@patina/api/client";
import { asAppError, ERRORS } from "@patina/base";
import type { FleetAgent } from "@patina/operator";
import { note } from "../output.ts";

/**
 * Returns the successful responses, each with its agent's name. A failure is reported on stderr, and sets the process's
 * exit status.
 */
export async function askEach<T extends object>(
  agents: readonly FleetAgent[],
  ask: (client: PatinaClient) => Promise<T>,
): Promise<(T & { agent: string })[]> {
  const results = await Promise.allSettled(agents.map(async ({ api }) => ask(new PatinaClient(api))));
  return results.flatMap((result, i) => {
    const agent = agents[i]?.name ?? "";
    if (result.status === "fulfilled") return [{ agent, ...result.value }];
    const error = asAppError(result.reason);
    note(`${agent}: ${error.message}`);
    process.exitCode = ERRORS[error.code].exit;
    return [];
  });
}
