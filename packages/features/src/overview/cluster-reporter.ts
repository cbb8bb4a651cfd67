/**
 * Builds a report that summarises the state of all members of this agent's cluster. The dashboard and routers use it,
 * because they cannot query each of up to 5,000 agents themselves. The reporter polls the members' readiness a few at a
 * time, and only while somebody is requesting reports.
 */
import { type Daemon, localAppsWithChanges } from "@patina/daemon";
import { reportedIn, routerHostsAmong, SEVERITIES } from "@patina/health";
import type { RegionalContext } from "../context.ts";
import type { ClusterReport, WorkerState } from "../overview-documents.ts";
import { ChangeCounter } from "./change-counter.ts";
import { ReadinessPoller } from "./readiness-poller.ts";
import { Roster } from "./roster.ts";

const NOTICES_MAX = 20;
const EVENTS_SHOWN_MAX = 30;
/** The most workers that a search by name returns. */
const FOUND_MAX = 20;

/** What a worker adds to its report. A router has neither. */
export type WorkerSources = Pick<RegionalContext, "routers" | "workerTraffic">;

type Notice = ClusterReport["notices"][number];

type Tile = readonly [workerName: string, state: WorkerState];

/** Finds the workers whose names contain `text`. The shortest names are the closest matches. */
function closestMatches(tiles: readonly Tile[], text: string): Tile[] {
  const found = tiles.filter(([name]) => name.toLowerCase().includes(text.toLowerCase()));
  return found.sort(([a], [b]) => a.length - b.length).slice(0, FOUND_MAX);
}

export class ClusterReporter {
  readonly #daemon: Daemon;
  /** Whether a node's replica is known to differ from this agent's. */
  readonly #replicaDiffers: (node: string) => boolean;
  readonly #worker: WorkerSources;
  readonly #readiness = new ReadinessPoller();
  readonly #changedRows: ChangeCounter;

  constructor(daemon: Daemon, differs: (node: string) => boolean, worker: WorkerSources) {
    this.#worker = worker;
    this.#daemon = daemon;
    this.#replicaDiffers = differs;
    this.#changedRows = new ChangeCounter(daemon);
  }

  /**
   * A detailed report adds `tiles`, the name and state of every worker, for the dashboard's grid, as well as recent
   * events and the rate of changes. With `searchText`, the report adds only the tiles whose names match best.
   */
  report(isDetailed: boolean, searchText?: string): ClusterReport {
    const roster = new Roster(this.#daemon, (node) => this.#stateOfRunning(node));
    this.#readiness.pollIfDue(roster.running);
    // The hosts of this cluster on which a router (a server of the global index) runs.
    const routerHosts = routerHostsAmong(roster.apis, this.#worker.routers?.());
    const summary = {
      ...roster.summary((node) => this.#readiness.byNode.get(node)?.reasons, this.#worker.workerTraffic),
      notices: this.#notices(roster),
      ...(routerHosts && { routerHosts }),
      // An agent that is not ready may have an outdated record, which would look like a difference between clusters.
      ...(this.#daemon.agent.readiness().ready && { localApps: localAppsWithChanges(this.#daemon) }),
      beforeLocalApps: { count: 0, names: [] },
    };
    if (!isDetailed && searchText === undefined) return summary;
    const tiles = [...roster.states].map(([node, state]) => [roster.nameOf(node), state] as const);
    if (searchText !== undefined) return { ...summary, tiles: closestMatches(tiles, searchText) };
    return { ...summary, tiles, events: this.events(), changes: this.#changedRows.perSecond() };
  }

  events(): NonNullable<ClusterReport["events"]> {
    return this.#daemon.events.list({ sinceMs: 0, action: undefined, limit: EVENTS_SHOWN_MAX });
  }

  #stateOfRunning(node: string): WorkerState {
    if (this.#replicaDiffers(node)) return "differs";
    return this.#readiness.byNode.get(node)?.ready === false ? "behind" : "alive";
  }

  /**
   * Collects the health warnings that members report about themselves, and their reasons for not being ready, most
   * severe first. Identical texts from several agents are merged into one notice.
   */
  #notices(roster: Roster): Notice[] {
    const byText = new Map<string, Notice>();
    for (const [node, readiness] of this.#readiness.byNode) {
      const reasons = (readiness.reasons ?? []).map(
        (text) => ({ name: "unready-agent", severity: "note", text }) as const,
      );
      for (const { name, severity, text } of [...reportedIn(readiness), ...reasons]) {
        // A merged notice names the first worker that reported the text, and counts all the agents that did.
        const earlier = byText.get(text);
        const worker = earlier?.worker ?? roster.nameOf(node);
        const agents = (earlier?.agents ?? 0) + 1;
        byText.set(text, { worker, text, isProblem: severity === "problem", name, severity, agents });
      }
    }
    const rankOf = ({ severity }: Notice): number => SEVERITIES.indexOf(severity);
    return [...byText.values()].sort((a, b) => rankOf(a) - rankOf(b)).slice(0, NOTICES_MAX);
  }
}
