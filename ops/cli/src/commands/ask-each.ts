/** Sends one request to several agents at once. */
import { PatinaClient } from "@patina/api/client";
import { asAppError, ERRORS } from "@patina/base";
import type { FleetAgent } from "@patina/operator";
import { note } from "../output.js";

/** Returns the answers. An agent that fails is named on stderr and left out, and its error sets the exit status. */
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
