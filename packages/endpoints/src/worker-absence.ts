/**
 * Turns the presence of each host, such as `up` or `silent` (unreachable), into the list of workers that are down.
 * Machine rows name a worker, and several hosts can have had that name, for example after a host was replaced. A worker
 * is up if any of its hosts is. Otherwise, the host that is likeliest to return determines how it is reported.
 *
 * For example, the old `iad-3` was evicted (dropped from the cluster), and its replacement has just become unreachable.
 * The worker is reported as merely unreachable, so an app without healthy machines may still fall back on it.
 */
import { HOST_STATES, lastKnownStateOf, type ObservedHost } from "./host-states.js";
import type { Exclusion } from "./out.js";

export interface Absence {
  /** How the worker's agent went away, in the form that earlier releases understand. */
  readonly state: "dead" | "left";
  /** Why its machines must not be used at all. Undefined while the agent is merely unreachable. */
  readonly exclusion: Extract<Exclusion, "evicted" | "left" | "renamed"> | undefined;
  /** The region's replicated database confirms the absence, so it is not only this agent's observation. */
  readonly isRecorded: boolean;
  /** The agent is unreachable, and its departure was recorded over an hour ago. */
  readonly isLongGone?: true;
}

/** Workers without a running agent. */
export type WorkersDown = ReadonlyMap<string, Absence>;

const MERELY_UNREACHABLE = undefined;
const LIKELIEST_FIRST: readonly Absence["exclusion"][] = [MERELY_UNREACHABLE, "left", "renamed", "evicted"];

const LONG_GONE_MS = 3_600_000;

export function findDownWorkers(hosts: readonly ObservedHost[]): WorkersDown {
  const down = new Map<string, Absence>();
  const up = new Set<string>();
  for (const host of hosts) {
    const { worker } = host.agent;
    if (worker === undefined) continue;
    if (HOST_STATES[host.presence].traffic === "yes") {
      up.add(worker);
      continue;
    }
    const absence = describeAbsence(host);
    if (isLikelierToReturn(absence, down.get(worker))) down.set(worker, absence);
  }
  for (const worker of up) down.delete(worker);
  return down;
}

function describeAbsence(host: ObservedHost): Absence {
  const { agent, presence } = host;
  const isRecorded = isAbsenceRecorded(host);
  // An evicted host that returns is `catching-up` until its changes have arrived, and still counts as evicted.
  if (presence === "catching-up") return { state: "dead", exclusion: "evicted", isRecorded };
  const state = lastKnownStateOf(agent) === "left" ? "left" : "dead";
  // A host that is `gone` was evicted or has changed its worker name. A `stopped` one has shut down cleanly.
  if (presence === "gone") return { state, exclusion: agent.isFormerName === true ? "renamed" : "evicted", isRecorded };
  if (presence === "stopped") return { state, exclusion: "left", isRecorded };
  const isLongGone = (agent.departure?.agoMs ?? 0) > LONG_GONE_MS;
  if (isLongGone) return { state, exclusion: MERELY_UNREACHABLE, isRecorded, isLongGone };
  return { state, exclusion: MERELY_UNREACHABLE, isRecorded };
}

/** Evictions and clean stops always count as recorded. An unreachable host needs a record of its departure. */
export function isAbsenceRecorded({ agent, presence }: ObservedHost): boolean {
  return presence !== "silent" || agent.departure !== undefined;
}

/** The exclusion decides. Among equals, an unrecorded absence comes first, then a recent one, then a long one. */
function isLikelierToReturn(one: Absence, other: Absence | undefined): boolean {
  if (other === undefined) return true;
  if (one.exclusion !== other.exclusion) {
    return LIKELIEST_FIRST.indexOf(one.exclusion) < LIKELIEST_FIRST.indexOf(other.exclusion);
  }
  if (!one.isRecorded) return true;
  return other.isLongGone === true && one.isLongGone !== true;
}
