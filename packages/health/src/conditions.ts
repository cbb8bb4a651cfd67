/**
 * Turns the facts gathered about one cluster into findings, the entries of `patina status`. Some findings are derived
 * here from conditions that an observer (the command, a router or an agent) has seen, such as an unreachable agent or
 * an old checkpoint. Others were reported by the agents themselves, and are only labelled here. `judgeFleet` then
 * groups and sorts them.
 */
import { type AgentFacts, type ClusterFacts, GLOBAL, type Restore } from "./facts.js";
import { type Finding, findingOf, type FindingDetails, titleOf } from "./finding.js";
import { type FindingName, IF_GONE } from "./kinds.js";
import { count, duration } from "./words.js";

/** How long changes may wait for a backup. This matches the alert PatinaCheckpointBehind. */
const WAITING_MS_MAX = 60_000;
/** How old the newest checkpoint may be. This matches the alert PatinaCheckpointOld. */
const CHECKPOINT_OLD_MS = 600_000;

type Found = readonly [name: FindingName, particulars: FindingDetails];

export function conditionsOf(facts: ClusterFacts): Finding[] {
  const { cluster, agents } = facts;
  const found = [
    ...contactFindings(facts),
    ...agents.flatMap((agent) => [...agentStateFindings(cluster, agent), ...refusalFindings(facts, agent)]),
    ...membershipFindings(facts),
    ...backupFindings(facts),
    ...observerFindings(facts),
  ];
  const reported = agents.flatMap(({ name: agent, agents: agentCount = 1, reported: agentFindings = [] }) =>
    agentFindings.map(({ name, severity, text }) => {
      const who = agentCount === 1 ? agent : `${agent} and ${count(agentCount - 1, "other")}`;
      return findingOf(name, cluster, {
        agent,
        severity,
        count: agentCount,
        detail: text,
        text: `${cluster} ${who}: ${text}`,
        // A region's drain is reported by a single worker, but the title should name the region.
        ...(name === "drained" && text.startsWith("this region") && { title: `${cluster} is drained` }),
      });
    }),
  );
  return [...found.map(([name, particulars]) => findingOf(name, cluster, particulars)), ...reported];
}

export function pendingText(cluster: string, restore: Restore): string {
  return `${restoreText(cluster, restore)}. Its agents restart from that generation's checkpoint within a minute, and save later writes as salvage`;
}

function restoreText(cluster: string, { generation, by, reason, at }: Restore): string {
  return `a restore of ${cluster} is pending: ${by} opened generation ${generation}${at === null ? "" : ` at ${at}`} (${reason})`;
}

/** The finding that says that the whole cluster is lost. */
export function lossOf(cluster: string): FindingName {
  return cluster === GLOBAL ? "lost-routers" : "lost-region";
}

/** Findings about a cluster that has never reported, is not responding, or has stopped sending heartbeats. */
function contactFindings({ cluster, agents, isAllAsked, failure, unheardMs }: ClusterFacts): Found[] {
  // `unheardMs` is the age of an overdue heartbeat. It is null if there has never been a heartbeat, and undefined if
  // none is overdue. `failure` is set if the routers get no response from the region.
  if (unheardMs === null) {
    const detail = "The routers trust this region, and are waiting for its first agent";
    return [["unstarted-region", { detail, text: `${cluster} has not reported to the routers yet` }]];
  }
  const found: Found[] = [];
  const heartbeat = unheardMs === undefined ? "" : `Its last heartbeat is ${duration(unheardMs)} old`;
  // `agents` may omit healthy agents, unless the observer has asked every agent itself (`isAllAsked`).
  const isAllSilent = isAllAsked === true && agents.length > 0 && agents.every(({ state }) => state === "silent");
  if (isAllSilent || failure !== undefined) {
    const [only, ...others] = agents;
    const silentAgentsText =
      others.length === 0
        ? `${only?.name} does not answer, and is its only agent`
        : `does not answer: all ${agents.length} agents are unreachable`;
    const text = `${cluster} ${isAllSilent ? silentAgentsText : `does not answer the routers: ${failure}`}`;
    const title = `${cluster === GLOBAL ? "The global tier" : cluster} does not answer`;
    found.push([lossOf(cluster), { title, text, detail: heartbeat || "Routers get no answer from its agents" }]);
  }
  if (unheardMs !== undefined) {
    const text = `the routers have not heard from ${cluster} for ${duration(unheardMs)}`;
    found.push(["silent-region", { text, detail: heartbeat }]);
  }
  return found;
}

/** The finding for an agent that is not running normally. */
function agentStateFindings(cluster: string, facts: AgentFacts): Found[] {
  const { name: agent, agents = 1, state, forMs, reasons, through, successor, removal } = facts;
  const who = `${cluster} ${agent}`;
  const agentFinding = (name: FindingName, text: string, more: Partial<FindingDetails> = {}): Found[] => [
    [name, { agent, count: agents, text: `${who} ${text}`, ...more }],
  ];
  const outageDetails = {
    detail: forMs === undefined ? "" : `It has been unreachable for ${duration(forMs)}`,
    ...(removal !== undefined && { remedy: `${IF_GONE} \`${removal} --dry-run\`` }),
  };
  const since = forMs === undefined ? "" : ` (for ${duration(forMs)})`;
  switch (state) {
    case "running":
      return [];
    case "expired":
      return agentFinding(
        "expired-certificate",
        "has an expired certificate: run `patina fleet renew`. An enrolled host renews its own certificate once a signer accepts it",
      );
    case "untrusted":
      return agentFinding("unknown-authority", "has a certificate from an unknown CA");
    case "unready": {
      const why = reasons?.join("; ") ?? "no reason given";
      return agentFinding("unready-agent", `is not ready: ${why}`, { detail: why });
    }
    case "stopped":
      return agentFinding("silent-agent", `is stopped${since}`, {
        ...outageDetails,
        title: titleOf(cluster, agent, agents, "is stopped"),
      });
    case "silent": {
      // `through` is the tunnel by which the agent was contacted, and `successor` is a running host with the same name.
      const way = through === undefined ? "" : ` at ${through}: either the agent or the network path is down`;
      if (successor === undefined) return agentFinding("silent-agent", `does not answer${way}${since}`, outageDetails);
      const duplicateNote = `Its name is also used by ${successor}, which is running. If the unreachable host is permanently gone, run \`${removal}\``;
      return agentFinding("silent-agent", `does not answer${way}. ${duplicateNote}`, {
        ...outageDetails,
        detail: duplicateNote,
      });
    }
  }
}

/**
 * Reports an agent that rejects the observer's credential. If all agents reject it, the credential is at fault rather
 * than the agent, unless a wrong clock is the cause.
 */
function refusalFindings({ cluster, agents }: ClusterFacts, { name: agent, refusal }: AgentFacts): Found[] {
  if (refusal === undefined) return [];
  const isAcceptedByAnother = agents.some(
    (it) => (it.state === "running" || it.state === "unready") && it.refusal === undefined,
  );
  const text = `${cluster} ${agent} refuses this command's credential (${refusal})`;
  return isAcceptedByAnother || refusal.includes("is a clock wrong?") ? [["refusing-agent", { agent, text }]] : [];
}

/**
 * Findings about revoked agents that are still running, members without any contact, and a network partition (`cut`).
 */
function membershipFindings({ cluster, revoked = [], unheard = [], cut }: ClusterFacts): Found[] {
  const divided = cut && `${cluster} is divided: ${cut.by} cannot reach ${cut.names.join(", ")}, so their rows differ`;
  return [
    ...revoked.map((agent): Found => [
      "revoked-agent",
      { agent, text: `${cluster} ${agent} was revoked, but is still running` },
    ]),
    ...unheard.map(({ name: agent, removal }): Found => {
      const remedy = `If that host is permanently gone, run \`${removal}\``;
      const text = `${cluster} is waiting for ${agent}, which it has not heard from. ${remedy}`;
      return ["unheard-member", { agent, remedy, text }];
    }),
    ...findingIfText("divided-cluster", divided && `${divided}. Check the network and the gossip port between them`),
  ];
}

function backupFindings({ cluster, backup, waiting, pendingRestore, unstartedRestore }: ClusterFacts): Found[] {
  const waitingMs = backup?.waitingMs ?? 0;
  const ageMs = backup?.ageMs ?? 0;
  const unsaved = `the backup of ${cluster} is ${duration(waitingMs)} behind`;
  return [
    ...findingIfText(
      "waiting-agents",
      waiting && `${cluster} has agents that are waiting for their data, because ${waiting}`,
    ),
    ...findingIfText("pending-restore", pendingRestore && pendingText(cluster, pendingRestore)),
    ...findingIfText(
      "unstarted-restore",
      unstartedRestore && `${restoreText(cluster, unstartedRestore)}. Each agent carries it out when it starts`,
    ),
    ...findingIfText("waiting-changes", waitingMs > WAITING_MS_MAX ? unsaved : undefined),
    ...findingIfText(
      "old-checkpoint",
      ageMs > CHECKPOINT_OLD_MS ? `the newest checkpoint of ${cluster} is ${duration(ageMs)} old` : undefined,
    ),
  ];
}

/** Findings about the observer itself, such as agents or a store that it cannot reach. */
function observerFindings({
  cluster,
  storeFailure,
  refusal,
  ownEnding,
  unreached,
  partialView,
}: ClusterFacts): Found[] {
  const source = unreached?.seenBy === undefined ? "unknown" : `as ${unreached.seenBy} sees it`;
  const why = unreached?.isUnasked === true ? "cannot be asked through a local socket" : "this host cannot reach";
  const unread = `the store of ${cluster} cannot be read from here, so it is unknown whether its agents are waiting for a checkpoint`;
  const unchecked = `${cluster} refuses this credential, so only the readiness of its agents is checked`;
  return [
    ...findingIfText(
      "partial-view",
      partialView && `other regions may be missing from this report, because ${partialView}`,
    ),
    ...findingIfText("unread-store", storeFailure && `${unread}: ${storeFailure}`),
    ...findingIfText("unchecked-cluster", refusal && `${unchecked}: ${refusal}`),
    // `ownEnding` is a warning that the observer's own certificate expires soon.
    ...findingIfText("expiring-clients", ownEnding && `${cluster}: ${ownEnding}`),
    ...findingIfText(
      "unreached-agents",
      unreached && `${cluster} has ${count(unreached.agents, "agent")} that ${why}, so their state is ${source}`,
    ),
  ];
}

/** Returns the finding if there is a text for it, and otherwise nothing. */
function findingIfText(name: FindingName, text: string | undefined): Found[] {
  return text === undefined ? [] : [[name, { text, detail: text }]];
}
