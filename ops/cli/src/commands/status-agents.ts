/** What `patina status` asks each single agent. */
import { isUntrusted, PatinaClient } from "@patina/api/client";
import { asAppError } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { type AgentFacts, reportedIn } from "@patina/health";
import type { FleetAgent } from "@patina/operator";
import type { Namesakes } from "./namesakes.js";
import { isExpired } from "./status-endings.js";

const TIMEOUT_MS = 3000;

export interface AgentState {
  readonly agent: string;
  readonly of: FleetAgent;
  /** Undefined if the agent does not answer. */
  readonly readiness: Answer<typeof API.getReadiness> | undefined;
  /** It may run, but this command lacks its authority. */
  readonly isUntrusted?: boolean;
  /** It runs, and TLS refuses its certificate. */
  readonly hasExpired?: boolean;
  /** Why it refuses this command's credential. */
  readonly refusal?: string | undefined;
}

export async function readinessOf(of: FleetAgent): Promise<AgentState> {
  const { name, api } = of;
  const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
  // `/readyz` checks no credential.
  const asking = client.call(API.getFleet).then(() => undefined, asAppError);
  return client.readiness().then(
    async (readiness) => {
      const error = await asking;
      return { agent: name, of, readiness, refusal: error?.code === "credential-refused" ? error.message : undefined };
    },
    (thrown: unknown) => ({
      agent: name,
      of,
      readiness: undefined,
      isUntrusted: isUntrusted(thrown),
      hasExpired: isExpired(thrown),
    }),
  );
}

export function agentFacts(cluster: string, state: AgentState, namesakes: Namesakes): AgentFacts {
  const { agent, of, readiness, refusal } = state;
  // Hosts that have had one address in turn cannot be told apart by it.
  const [node, ...more] = namesakes.nodesAt(of.api);
  const only = more.length === 0 ? node : undefined;
  const name = namesakes.label(agent, only);
  if (state.hasExpired === true) return { name, state: "expired" };
  if (state.isUntrusted === true) return { name, state: "untrusted" };
  if (readiness !== undefined) {
    const { ready, reasons } = readiness;
    return { name, state: ready ? "running" : "unready", reasons, reported: reportedIn(readiness), refusal };
  }
  // An earlier host at this address may have had another name, whose removal would hit the wrong worker.
  const own = only ?? namesakes.nodesAt(of.api, agent)[0];
  const successor = only && namesakes.successorOf(only);
  return { name, state: "silent", through: of.through, successor, removal: own && namesakes.removal(own, cluster) };
}
