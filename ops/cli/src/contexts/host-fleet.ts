/**
 * Finds the fleet through the Unix sockets of the agents on this host. Read-only commands use this when no fleet is
 * specified, so that root can run `patina status` on any agent's host without credentials. See
 * ops/guide/operate/monitoring.md#on-a-host.
 */
import { AppError, asAppError } from "@patina/base";
import { entryAgentsOf, type Fleet, GLOBAL_CLUSTER, noFleetAt, rememberEntryAgent } from "@patina/operator";
import { note } from "../output.ts";
import { discoverThroughSockets } from "./discover.ts";
import { isAgentHost, localSockets } from "./local-agent.ts";

const CHECK_AGENT =
  "To read through this host's agent, run the command as root, and check that the agent is running: `systemctl status 'patina-*'`.";
const ONLY_READING =
  "This host's local socket is only for commands that read from one agent, such as `patina status`. Run this command where you keep the fleet's directory, or name an agent with --addr and use a credential.";

/** Throws `fleet-unknown` if there is no socket. */
export async function fleetOfHost(): Promise<Fleet> {
  const sockets = localSockets().map(({ url }) => url);
  if (sockets.length === 0) throw noFleetError(`${CHECK_AGENT} Or name another agent with --addr.`);
  const fleet = await discoverThroughSockets(sockets).catch((thrown: unknown) => {
    const { code, message } = asAppError(thrown);
    throw new AppError(code, message, { cause: thrown, hint: CHECK_AGENT });
  });
  // Later errors can then say that other agents are out of reach, rather than down.
  rememberEntryAgent(fleet);
  const clusters = entryAgentsOf(fleet).map(({ cluster }) => cluster);
  if (fleet.global.length > 0 && !clusters.includes(GLOBAL_CLUSTER))
    note(
      `Reading through this host's worker, which has only the data of ${clusters.join(", ")}. For other regions, use a router's host.`,
    );
  return fleet;
}

/** Returns the error for a command that found no fleet, and is not allowed to use the local sockets. */
export function socketsNotAllowedError(): AppError {
  return noFleetError(ONLY_READING);
}

/** Returns a `fleet-unknown` error. The given hint replaces the usual one only on a host that has agents. */
function noFleetError(hint: string): AppError {
  const unnamed = noFleetAt();
  return isAgentHost() ? new AppError(unnamed.code, unnamed.message, { hint }) : unnamed;
}
