/**
 * Sends the requests of `HostProbes`, which ask a host at its API port who it is. An open port would prove too little,
 * because a frozen agent or a new host at the same address has one too.
 */
import { PatinaClient } from "@patina/api/client";
import { asAppError, usableApi } from "@patina/base";
import { API } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { type AskHost, HOST_PROBES, type ProbeResult } from "@patina/endpoints";
import { z } from "zod";

/** Agents of every release serve this route. */
const membersDocument = z.object({ cluster: z.object({ name: z.string() }), self: z.object({ nodeId: z.string() }) });

export function askHostsOverHttp(daemon: Daemon): AskHost {
  const apiOf = lastKnownApis(daemon);
  const stopped = new AbortController();
  daemon.onStop(() => stopped.abort());
  const ask = async (node: string): Promise<ProbeResult> => {
    await daemon.access.canCallAgents;
    const api = usableApi(apiOf(node) ?? "");
    if (api === undefined) return "inconclusive";
    try {
      // If the fleet has certificates, the client accepts only a member of this region.
      const client = new PatinaClient(api, { timeoutMs: HOST_PROBES.timeoutMs });
      const reply = membersDocument.safeParse(await client.call(API.listMembers, { signal: stopped.signal }));
      const isExpected = reply.data?.self.nodeId === node && reply.data.cluster.name === daemon.database.cluster.name;
      return isExpected ? "replied" : "failed";
    } catch (thrown) {
      // Any other error is a response, but it does not say from whom. The fault may well be this agent's credentials.
      return asAppError(thrown).code === "agent-unreachable" ? "failed" : "inconclusive";
    }
  };
  return (node, onResult) =>
    void ask(node).then((result) => {
      if (!stopped.signal.aborted) onResult(result);
    });
}

/** Behind a closed gossip port, members are forgotten in time, and unknown after a restart. */
function lastKnownApis(daemon: Daemon): (node: string) => string | undefined {
  const apis = new Map(daemon.apisAtLastStop);
  const current = (node: string): string | undefined => daemon.members().find((it) => it.nodeId === node)?.meta.api;
  return (node) => {
    const api = current(node) ?? apis.get(node);
    const roster = new Set(daemon.database.members.roster());
    for (const known of apis.keys()) if (!roster.has(known)) apis.delete(known);
    if (api !== undefined) apis.set(node, api);
    return api;
  };
}
