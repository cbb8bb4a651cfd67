/** Builds the states from which `patina fleet upgrade` decides. Unless a test says otherwise, all is well on 0.7.0. */
import type { PackageIdentity } from "../commands/fleet/debian-package.ts";
import type { Agent, ClusterState, HostState, Member, UnitState } from "../commands/fleet/upgrade/plan.ts";

export function packageOf(version: string, build = version): PackageIdentity {
  return { version, architecture: "amd64", build };
}

export const [OLD, NEW] = [packageOf("0.7.0"), packageOf("0.8.0")];

export const RUNNING: UnitState = {
  isEnabled: true,
  activity: "active",
  process: { isOfInstalledPackage: true, ageMs: 60_000 },
  restarts: 0,
};
/** The unit still runs the package that the host had before. */
export const OUTDATED: UnitState = { ...RUNNING, process: { isOfInstalledPackage: false, ageMs: 60_000 } };
export const CRASHING: UnitState = { ...RUNNING, activity: "changing", process: undefined, restarts: 9 };
export const STOPPED: UnitState = { ...RUNNING, activity: "stopped", process: undefined };
export const DISABLED: UnitState = { ...STOPPED, isEnabled: false };

/** The name has the form `CLUSTER-N`. An active agent is ready, and reports the installed version. */
export function agentOf(name: string, host: Partial<HostState> = {}, rest: Partial<Agent> = {}): Agent {
  const cluster = name.replace(/-\d+$/, "");
  const registrar = cluster === "global" ? DISABLED : RUNNING;
  const state = { installed: OLD, isHeld: false, agent: RUNNING, registrar, ...host };
  const readiness = state.agent.activity === "active" ? { ready: true, version: state.installed?.version } : undefined;
  return { cluster, name, address: `${name}.internal`, host: state, readiness, leases: {}, ...rest };
}

/** `skipped` are further members of each cluster. */
export function clustersOf(agents: readonly Agent[], ...skipped: Member[]): ClusterState[] {
  return [...new Set(agents.map(({ cluster }) => cluster))].map((cluster) => ({
    cluster,
    members: [...agents.filter((it) => it.cluster === cluster), ...skipped],
    isRestoring: false,
  }));
}
