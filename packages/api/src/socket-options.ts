/**
 * Builds the options with which this process opens a WebSocket to an agent's API. The connection sends the same
 * credential as an ordinary API request, and over HTTPS its server is checked in the same way.
 */
import type { ClientRequestArgs } from "node:http";
import { currentIdentity } from "./client-identity.ts";
import { connectionsTo } from "./client-pools.ts";

export interface SocketOptions extends Pick<ClientRequestArgs, "createConnection"> {
  readonly headers: Record<string, string>;
}

/** `cluster` is the cluster that the agent must belong to. */
export async function socketOptions(api: string, cluster: string): Promise<SocketOptions> {
  const authorization = await currentIdentity()?.authorize(api);
  const headers = authorization === undefined ? {} : { authorization };
  if (!api.startsWith("https:")) return { headers };
  return { headers, createConnection: (target, done) => connectionsTo(api, cluster).createConnection(target, done) };
}
