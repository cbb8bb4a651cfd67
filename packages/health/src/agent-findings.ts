/**
 * Builds the findings (entries of `patina status`) about a single agent, such as "iad iad-2 is stopped (for 5 min)".
 * Some come from what the observer (the command, a router or another agent) saw when it contacted the agent, and others
 * from the agent's own report. One entry of the facts may stand for several agents; `agents` is then their number.
 */
import type { AgentFacts, ClusterFacts } from "./facts.ts";
import { type Finding, type FindingDetails, findingOf, titleOf } from "./finding.ts";
import { type FindingName, IF_GONE } from "./kinds.ts";
import { hostImpact } from "./traffic.ts";
import { count, duration } from "./words.ts";

interface StateDescription {
  readonly name: FindingName;
  /** Continues the sentence that starts with the agent's name. */
  readonly predicate: string;
  /** Replaces the defaults of this kind of finding. */
  readonly overrides?: Partial<FindingDetails>;
}

/** Returns one finding if the agent is not running normally, and otherwise none. */
export function agentStateFindings(cluster: string, facts: AgentFacts): Finding[] {
  const description = describeState(cluster, facts);
  if (description === undefined) return [];
  const { name, predicate, overrides } = description;
  const { name: agent, agents: agentCount = 1 } = facts;
  const text = `${cluster} ${agent} ${predicate}`;
  return [findingOf(name, cluster, { agent, count: agentCount, text, ...hostImpact(facts.traffic), ...overrides })];
}

function describeState(cluster: string, facts: AgentFacts): StateDescription | undefined {
  switch (facts.state) {
    case "running":
      return undefined;
    case "expired":
      return {
        name: "expired-certificate",
        predicate:
          "has an expired certificate: run `patina fleet renew`. An enrolled host renews its own certificate once a signer accepts it",
      };
    case "untrusted":
      return { name: "unknown-authority", predicate: "has a certificate from an unknown CA" };
    case "unready": {
      const why = facts.reasons?.join("; ") ?? "no reason given";
      return { name: "unready-agent", predicate: `is not ready: ${why}`, overrides: { detail: why } };
    }
    case "stopped": {
      const title = titleOf(cluster, facts.name, facts.agents ?? 1, "is stopped");
      const overrides = { ...outageDetails(facts), title };
      return { name: "silent-agent", predicate: `is stopped${durationSuffix(facts)}`, overrides };
    }
    case "silent":
      return describeUnreachable(facts);
  }
}

function describeUnreachable(facts: AgentFacts): StateDescription {
  const { through: tunnel, successor: hostWithSameName, removal: removalCommand } = facts;
  const where = tunnel === undefined ? "" : ` at ${tunnel}: either the agent or the network path is down`;
  const outage = outageDetails(facts);
  if (hostWithSameName === undefined) {
    return { name: "silent-agent", predicate: `does not answer${where}${durationSuffix(facts)}`, overrides: outage };
  }
  const advice = `If the unreachable host is permanently gone, run \`${removalCommand}\``;
  const detail = `Its name is also used by ${hostWithSameName}, which is running. ${advice}`;
  return { name: "silent-agent", predicate: `does not answer${where}. ${detail}`, overrides: { ...outage, detail } };
}

/**
 * The default remedy removes a worker by its name. If several hosts have had that name, the facts include a command
 * that removes only the unreachable host, and the remedy uses that command instead.
 */
function outageDetails({ forMs, removal: removalCommand }: AgentFacts): Partial<FindingDetails> {
  const detail = forMs === undefined ? "" : `It has been unreachable for ${duration(forMs)}`;
  if (removalCommand === undefined) return { detail };
  return { detail, remedy: `${IF_GONE} \`${removalCommand} --dry-run\`` };
}

function durationSuffix({ forMs }: AgentFacts): string {
  return forMs === undefined ? "" : ` (for ${duration(forMs)})`;
}

/**
 * Reports an agent that rejects the observer's credential, with its reason (`refusal`). The agent is blamed only if
 * another agent accepts the credential, or if the reason suggests a wrong clock. Otherwise the credential is at fault.
 */
export function refusalFindings({ cluster, agents }: ClusterFacts, { name: agent, refusal }: AgentFacts): Finding[] {
  if (refusal === undefined) return [];
  const isAgentAtFault = agents.some(acceptsCredential) || refusal.includes("is a clock wrong?");
  if (!isAgentAtFault) return [];
  const text = `${cluster} ${agent} refuses this command's credential (${refusal})`;
  return [findingOf("refusing-agent", cluster, { agent, text })];
}

function acceptsCredential({ state, refusal }: AgentFacts): boolean {
  const hasResponded = state === "running" || state === "unready";
  return hasResponded && refusal === undefined;
}

/** The coordinator reports these for its whole region. Its own host may have no part in them, so it is not named. */
export const REGION_WIDE: readonly string[] = [
  "failing-apps",
  "hidden-machines",
  "abandoned-rows",
] satisfies FindingName[];

/** Labels the findings that the agent reports about itself with its cluster and name. */
export function selfReportedFindings(cluster: string, facts: AgentFacts): Finding[] {
  const { name: agent, agents: agentCount = 1, reported = [] } = facts;
  return reported.map(({ name, severity, text }) => {
    if (REGION_WIDE.includes(name))
      return findingOf(name, cluster, { severity, detail: text, text: `${cluster}: ${text}` });
    const who = agentCount === 1 ? agent : `${agent} and ${count(agentCount - 1, "other")}`;
    const details = { agent, severity, count: agentCount, detail: text, text: `${cluster} ${who}: ${text}` };
    // A region's drain is reported by a single worker, but the title should name the region.
    const isRegionDrain = name === "drained" && text.startsWith("this region");
    return findingOf(name, cluster, isRegionDrain ? { ...details, title: `${cluster} is drained` } : details);
  });
}
