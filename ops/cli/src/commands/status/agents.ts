/**
 * Probes individual agents for `patina status`. Each agent is asked whether it is ready, and a second request tests
 * whether it accepts the user's credential. The results become the `AgentFacts` from which the command derives its
 * findings.
 */
import { X509Certificate } from "node:crypto";
import { expiryWarningText, isNearExpiry } from "@patina/api";
import { isUntrusted, PatinaClient } from "@patina/api/client";
import { asAppError, messageOf } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { type AgentFacts, reportedIn } from "@patina/health";
import { certificateFor, type Fleet, type FleetAgent } from "@patina/operator";
import { clientNameOf, clientUri, expiryOf } from "@patina/security";
import { systemNow } from "@patina/system";
import type { WorkerHostIndex } from "../../steps/worker-host-index.ts";

const TIMEOUT_MS = 3000;

export interface AgentState {
  readonly agent: string;
  readonly fleetAgent: FleetAgent;
  /** Undefined if the agent does not answer. */
  readonly readiness: Answer<typeof API.getReadiness> | undefined;
  /** The agent may be running, but this command does not have the CA of its certificate. */
  readonly isUntrusted?: boolean;
  /** The agent is running, but its certificate has expired. */
  readonly hasExpired?: boolean;
  /** The error message, if the agent rejects this command's credential. */
  readonly refusal?: string | undefined;
}

export async function probeAgentState(fleetAgent: FleetAgent): Promise<AgentState> {
  const { name, api } = fleetAgent;
  const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
  // `/readyz` needs no credential, so this second request tests the credential.
  const credentialCheck = client.call(API.getFleet).then(() => undefined, asAppError);
  try {
    const readiness = await client.readiness();
    const error = await credentialCheck;
    const refusal = error?.code === "credential-refused" ? error.message : undefined;
    return { agent: name, fleetAgent, readiness, refusal };
  } catch (thrown) {
    const causes = { isUntrusted: isUntrusted(thrown), hasExpired: isExpired(thrown) };
    return { agent: name, fleetAgent, readiness: undefined, ...causes };
  }
}

export function agentFacts(cluster: string, state: AgentState, hostIndex: WorkerHostIndex): AgentFacts {
  const { agent, fleetAgent, readiness, refusal } = state;
  // If several hosts have used this address, the address does not identify a node.
  const [node, ...more] = hostIndex.nodesAt(fleetAgent.api);
  const soleNode = more.length === 0 ? node : undefined;
  const name = hostIndex.label(agent, soleNode);
  if (state.hasExpired === true) return { name, state: "expired" };
  if (state.isUntrusted === true) return { name, state: "untrusted" };
  if (readiness !== undefined) {
    const { ready, reasons } = readiness;
    return { name, state: ready ? "running" : "unready", reasons, reported: reportedIn(readiness), refusal };
  }
  // The agent did not respond, so find the node to suggest for removal. If several hosts have used its address, the
  // worker name must match too, or the suggested command could remove the wrong worker.
  const nodeToRemove = soleNode ?? hostIndex.nodesAt(fleetAgent.api, agent)[0];
  const successor = soleNode && hostIndex.successorOf(soleNode);
  const silentNode = nodeToRemove ?? hostIndex.nodeWithoutAddress(agent);
  return {
    name,
    state: "silent",
    through: fleetAgent.through,
    successor,
    traffic: silentNode && hostIndex.trafficOf(silentNode),
    removal: nodeToRemove && hostIndex.removalCommand(nodeToRemove, cluster),
  };
}

/** Whether a request failed because of an expired certificate, judging by OpenSSL's error text. */
function isExpired(thrown: unknown): boolean {
  return messageOf(thrown).includes("certificate has expired");
}

/**
 * Returns a warning if the user's certificate has expired or will soon. An agent that has seen the certificate in use
 * gives the same warning, so nothing is returned if it is among the agents' `reportedTexts`.
 */
export function ownCertificateWarning(
  fleet: Fleet,
  cluster: string,
  reportedTexts: readonly string[],
): string | undefined {
  const pair = certificateFor(fleet, cluster, process.env);
  const leaf = pair && parsed(pair.certificate);
  const client = leaf && clientNameOf(leaf);
  if (leaf === undefined || client === undefined) return undefined;
  const lifetime = {
    kind: "certificate",
    id: clientUri(client),
    fromMs: Date.parse(leaf.validFrom),
    endMs: expiryOf(leaf),
  } as const;
  const { wallMs } = systemNow();
  const text = expiryWarningText(lifetime, cluster, wallMs);
  const isDue = isNearExpiry(lifetime, wallMs) || wallMs >= lifetime.endMs;
  return isDue && !reportedTexts.some((it) => it.includes(text)) ? text : undefined;
}

function parsed(certificate: string): X509Certificate | undefined {
  try {
    return new X509Certificate(certificate);
  } catch {
    return undefined; // A damaged certificate makes every request fail, and those failures are reported.
  }
}
