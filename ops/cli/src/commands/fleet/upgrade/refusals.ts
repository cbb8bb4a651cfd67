/** Decides when `patina fleet upgrade` must not go on. Each function returns the error to throw, or undefined. */
import { AppError } from "@patina/base";
import { isAtLeast, isSupported, OLDEST_SUPPORTED, runsOldRelease, shortList } from "@patina/health";
import type { PackageIdentity } from "../debian-package.ts";
import {
  type Agent,
  type ClusterState,
  isBlocked,
  isReady,
  mayBeServing,
  peersOf,
  reports,
  type Turn,
  versionsOf,
} from "./plan.ts";

/** Something in a host's configuration that the package's own programs reject. */
export interface Rejection {
  readonly address: string;
  readonly text: string;
}

function refusal(message: string, hint: string): AppError {
  return new AppError("upgrade-refused", message, { hint });
}

const OLDER_RELEASES = "ops/guide/operate/upgrading.md#from-an-older-release";

export function unsupportedPackage({ version }: PackageIdentity): AppError | undefined {
  if (isSupported(version)) return undefined;
  return refusal(
    `this command cannot install ${version}, because it supports only ${OLDEST_SUPPORTED} and later`,
    `First bring the whole fleet to ${OLDEST_SUPPORTED}, and then use the \`patina\` command of ${OLDEST_SUPPORTED}, which checks what an earlier release would lose. See ${OLDER_RELEASES}. Nothing was changed.`,
  );
}

/** The agents that the command skips count too, because they would run beside the package. */
export function unsupportedHosts(agents: readonly Agent[], clusters: readonly ClusterState[]): AppError | undefined {
  const installed = agents.flatMap(({ name, host: { installed: it } }) =>
    it === undefined || isSupported(it.version) ? [] : `${name} (${it.version})`,
  );
  const running = [...agents, ...clusters.flatMap(({ members }) => members)].flatMap(({ name, readiness: it }) =>
    it === undefined || !runsOldRelease(it) ? [] : `${name} (${it.version ?? "unknown version"})`,
  );
  const old = [...new Set([...installed, ...running])];
  if (old.length === 0) return undefined;
  return refusal(
    `this command supports only ${OLDEST_SUPPORTED} and later, but these hosts have an older release: ${shortList(old)}`,
    `First upgrade them to ${OLDEST_SUPPORTED}, with the \`patina\` command and the upgrade page of ${OLDEST_SUPPORTED}. See ${OLDER_RELEASES}. Nothing was changed.`,
  );
}

/** Patch versions belong to one release. The first release of a major version is taken to follow any of the last. */
export function areNeighbours(one: string, other: string): boolean {
  const [older, newer] = isAtLeast(one, other) ? [other, one] : [one, other];
  const [major = 0, minor = 0] = older.split(".").map(Number);
  const [nextMajor = 0, nextMinor = 0] = newer.split(".").map(Number);
  return nextMajor === major ? nextMinor - minor <= 1 : nextMajor === major + 1 && nextMinor === 0;
}

/** As in `unsupportedHosts`, the skipped agents count too. */
export function skippedRelease(
  agents: readonly Agent[],
  clusters: readonly ClusterState[],
  { version }: PackageIdentity,
): AppError | undefined {
  const found = [
    ...agents.flatMap((agent) => versionsOf(agent).map((has) => ({ name: agent.name, has }))),
    ...clusters.flatMap(({ members }) => members.map(({ name, readiness }) => ({ name, has: readiness?.version }))),
  ];
  const distant = found.flatMap(({ name, has }) =>
    has === undefined || areNeighbours(has, version) ? [] : `${name} (${has})`,
  );
  if (distant.length === 0) return undefined;
  return refusal(
    `${version} is more than one release away from ${shortList([...new Set(distant)])}`,
    "Only two consecutive releases can run together. Install each release in between on the whole fleet first.",
  );
}

/** Earlier agents restart in turns for a restore, which the restarts of an upgrade would disturb. */
const FIRST_WITHOUT_TURNS = "0.8.0";

/** Whether the restore is stuck on a fault that another package may repair. */
export function hasFailedRestore({ members }: ClusterState): boolean {
  const takesTurns = members.some(
    ({ readiness }) => !isAtLeast(readiness?.version ?? FIRST_WITHOUT_TURNS, FIRST_WITHOUT_TURNS),
  );
  return !takesTurns && members.some((it) => isBlocked(it) || reports(it, "unsaved-rows"));
}

/** `repairing` names the clusters whose failed restore the operator wants the package to repair. */
export function unfinishedRestore(
  clusters: readonly ClusterState[],
  repairing: readonly string[] = [],
): AppError | undefined {
  const restoring = clusters.filter(({ cluster, isRestoring }) => isRestoring && !repairing.includes(cluster));
  if (restoring.length === 0) return undefined;
  const repair = restoring.some(hasFailedRestore)
    ? " If this package repairs the fault that it reports, add --despite-failed-restore."
    : "";
  return refusal(
    `a restore of ${shortList(restoring.map(({ cluster }) => cluster))} is unfinished`,
    `Wait until \`patina status\` no longer reports the restore, or follow its advice.${repair}`,
  );
}

/** The first release in which equal keys, such as 1 and 1.0, damage no table. */
const FIRST_WITH_KEY_REPAIR = "0.8.0";

/** Explains a checkpoint's failure. The error keeps its code. */
export function failedCheckpoint({ cluster, members }: ClusterState, cause: AppError): AppError {
  const { code, message, hint = "" } = cause;
  const failure = `the checkpoint of ${cluster} failed: ${message}`;
  const flag = `\`--without-checkpoint ${cluster}\``;
  const isDigestWrong = code === "divergence" || (code === "store-failed" && message.includes("add up to its digest"));
  const lacksRepair = members.some(
    ({ readiness }) => !isAtLeast(readiness?.version ?? FIRST_WITH_KEY_REPAIR, FIRST_WITH_KEY_REPAIR),
  );
  if (!isDigestWrong || !lacksRepair)
    return new AppError(code, failure, {
      cause,
      hint: `${hint} This run has changed no host. To upgrade without this checkpoint, add ${flag}.`.trim(),
    });
  const damage = `Releases before ${FIRST_WITH_KEY_REPAIR} damage a table in this way if it gets equal keys, such as 1 and 1.0, or keys that differ only under their column's collation`;
  return new AppError(code, `${failure}. ${damage}`, {
    cause,
    hint: `This run has changed no host. Upgraded agents repair that damage, and save each row that they discard, so run the command again with ${flag}. If no table can have such keys, the cause is another one. ${hint}`.trim(),
  });
}

/** `turns` are a cluster's next turns, in order. An agent that an earlier turn has waited for counts as ready. */
export function lastHealthyAgent(turns: readonly Turn[], cluster: ClusterState): AppError | undefined {
  const ready = new Set(cluster.members.filter(isReady).map(({ name }) => name));
  for (const { agent, work } of turns.filter((it) => it.agent.cluster === cluster.cluster)) {
    const peers = peersOf(agent, cluster).map(({ name }) => name);
    const isLast = peers.length > 0 && !peers.some((name) => ready.has(name));
    if (work.agent === "restart" && mayBeServing(agent) && isLast) return lastAgentError(agent, peers);
    if (work.agent !== "none") ready.add(agent.name);
  }
  return undefined;
}

function lastAgentError(agent: Agent, down: readonly string[]): AppError {
  const { name, cluster } = agent;
  if (!isReady(agent))
    return refusal(
      `${name} is running, but neither it nor any other agent of ${cluster} tells this workstation that it is ready`,
      "Check that the workstation reaches the agents' API port. `patina status` shows what it sees.",
    );
  return refusal(
    `${name} is the last healthy agent of ${cluster}, because these are down: ${shortList(down)}`,
    "Start one of them, or remove the hosts that are gone for good. `patina status` has the commands.",
  );
}

export function rejectedSettings(rejections: readonly Rejection[], { version }: PackageIdentity): AppError | undefined {
  if (rejections.length === 0) return undefined;
  return refusal(
    `${version} would reject these settings:${rejections.map(({ address, text }) => `\n  ${address}: ${text}`).join("")}`,
    "Correct these settings first, and remove those that the package does not know. A key may also come from a PATINA__ variable in /etc/patina/CLUSTER.env. For the fleet's own settings, see ops/guide/operate/install.md#changing-settings.",
  );
}

/** Combines the refusals, so that the operator learns of all obstacles at once. */
export function combined(refusals: readonly (AppError | undefined)[]): AppError | undefined {
  const found = refusals.filter((it) => it !== undefined);
  if (found.length === 0) return undefined;
  return refusal(
    found.map(({ message }) => message).join("\n"),
    [...new Set(found.map(({ hint }) => hint)), "Nothing was changed."].join(" "),
  );
}
