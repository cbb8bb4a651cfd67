/** What `patina status` asks each single agent, and what it says about one. */
import { isUntrusted, PatinaClient } from "@patina/api/client";
import { asAppError } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import type { FleetAgent } from "@patina/operator";
import type { Namesakes } from "./namesakes.js";
import { EXPIRED, isExpired } from "./status-endings.js";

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
  return client.call(API.getReadiness).then(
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

/** The problems of agents that are down, are not ready, or refuse the caller. A refusal by all is the caller's fault, unless a clock causes it. */
export function agentProblems(cluster: string, states: readonly AgentState[], namesakes: Namesakes): string[] {
  const isAccepted = states.some(({ readiness, refusal }) => readiness !== undefined && refusal === undefined);
  return states.flatMap((state) => {
    const { agent, of, readiness, refusal } = state;
    // Hosts that have had one address in turn cannot be told apart by it.
    const [node, ...more] = namesakes.nodesAt(of.api);
    const only = more.length === 0 ? node : undefined;
    const who = `${cluster} ${namesakes.label(agent, only)}`;
    if (state.hasExpired === true) return [`${who} ${EXPIRED}`];
    if (state.isUntrusted === true)
      return [`${who} has a certificate of an unknown authority: check PATINA_IDENTITY or PATINA_CA`];
    if (readiness === undefined) {
      const way = of.through === undefined ? "" : ` at ${of.through}: it is down, or the way to it is`;
      const successor = only && namesakes.successorOf(only);
      const advice =
        successor &&
        `. Its name is also that of ${successor}, which runs. If the silent host is gone: ${namesakes.removal(only, cluster)}`;
      return [`${who} does not answer${way}${advice ?? ""}`];
    }
    const isRefusing = refusal !== undefined && (isAccepted || refusal.includes("is a clock wrong?"));
    return [
      ...(readiness.ready ? [] : [`${who} is not ready: ${readiness.reasons?.join("; ") ?? "no reason given"}`]),
      ...(isRefusing
        ? [`${who} refuses this command's credential (${refusal}). Compare its clock and its authorities with yours`]
        : []),
    ];
  });
}
