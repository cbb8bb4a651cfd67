/**
 * Builds a report that summarises the state of all members of this agent's cluster. The dashboard and routers use it,
 * because they cannot query each of up to 5,000 agents themselves. The reporter polls the members' readiness a few at a
 * time, and only while somebody is requesting reports.
 */
import { PatinaClient } from "@patina/api";
import type { Answer, API } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { isSupported, reportedIn, routerHostsAmong, SEVERITIES } from "@patina/health";
import { systemNow } from "@patina/system";
import type { ClusterReport, WorkerState } from "../overview-documents.js";
import { Roster } from "./roster.js";

/** How many members one round polls. At this rate, 5,000 members take about three minutes. */
const ASKED_PER_ROUND = 50;
const ROUND_EVERY_MS = 2000;
const TIMEOUT_MS = 1500;
const NOTICES_MAX = 20;
const EVENTS_SHOWN_MAX = 30;
const SECONDS_KEPT = 120;
const FOUND_MAX = 20;

type Notice = ClusterReport["notices"][number];

export class ClusterReporter {
  readonly #daemon: Daemon;
  /** Whether a node's replica is known to differ from this agent's. */
  readonly #differs: (node: string) => boolean;
  /** Returns the routers' URLs on a worker. Undefined on a router. */
  readonly #routers: (() => readonly string[]) | undefined;
  /** Each node's last readiness response. It has no reasons if the member rejected this agent's certificate. */
  readonly #readiness = new Map<string, Answer<typeof API.getReadiness>>();
  /** The number of changed rows in each recent second. */
  readonly #changes = new Map<number, number>();
  readonly #firstSecond = currentSecond();
  #lastRoundMs = -Infinity;
  /** The position in the list of running members at which the next round starts. */
  #pollOffset = 0;

  constructor(daemon: Daemon, differs: (node: string) => boolean, routers?: () => readonly string[]) {
    this.#routers = routers;
    this.#daemon = daemon;
    this.#differs = differs;
    daemon.onEvent((event) => {
      if (event.kind !== "changed") return;
      const now = currentSecond();
      // The first change of each second discards the counts that have become too old.
      if (!this.#changes.has(now))
        for (const old of this.#changes.keys()) if (old < now - SECONDS_KEPT) this.#changes.delete(old);
      const userRows = event.rows.filter(({ table }) => !table.startsWith("_patina")).length;
      this.#changes.set(now, (this.#changes.get(now) ?? 0) + userRows);
    });
  }

  /**
   * A detailed report adds `tiles`, the name and state of every worker, for the dashboard's grid. With `named`, the
   * tiles are only the first workers whose names contain that text.
   */
  report(isDetailed: boolean, named?: string): ClusterReport {
    const roster = new Roster(this.#daemon, (node) => this.#stateOfRunning(node));
    this.#pollNextMembers(roster.running);
    const routerHosts = routerHostsAmong(roster.apis, this.#routers?.());
    const summary = {
      ...roster.summary((node) => this.#readiness.get(node)?.reasons),
      notices: this.#notices(roster),
      ...(routerHosts && { routerHosts }),
    };
    if (!isDetailed && named === undefined) return summary;
    const tiles = [...roster.states].map(([node, state]) => [roster.nameOf(node), state] as const);
    if (named !== undefined) {
      const found = tiles.filter(([name]) => name.toLowerCase().includes(named.toLowerCase()));
      // The shortest names are the closest matches.
      return { ...summary, tiles: found.sort(([a], [b]) => a.length - b.length).slice(0, FOUND_MAX) };
    }
    const length = Math.min(SECONDS_KEPT, currentSecond() - this.#firstSecond);
    return {
      ...summary,
      tiles,
      events: this.events(),
      changes: Array.from({ length }, (_, at) => this.#changes.get(currentSecond() - length + at) ?? 0),
    };
  }

  events(): NonNullable<ClusterReport["events"]> {
    return this.#daemon.events.list({ sinceMs: 0, action: undefined, limit: EVENTS_SHOWN_MAX });
  }

  #stateOfRunning(node: string): WorkerState {
    if (this.#differs(node)) return "differs";
    return this.#readiness.get(node)?.ready === false ? "behind" : "alive";
  }

  /**
   * Collects the members' findings, most severe first. Identical texts from several agents are merged into one notice.
   */
  #notices(roster: Roster): Notice[] {
    const byText = new Map<string, Notice>();
    for (const [node, readiness] of this.#readiness) {
      const reasons = (readiness.reasons ?? []).map(
        (text) => ({ name: "unready-agent", severity: "note", text }) as const,
      );
      for (const { name, severity, text } of [...reportedIn(readiness), ...reasons]) {
        const { worker = roster.nameOf(node), agents = 0 } = byText.get(text) ?? {};
        byText.set(text, { worker, text, isProblem: severity === "problem", name, severity, agents: agents + 1 });
      }
    }
    const rankOf = ({ severity = "warning" }: Notice): number => SEVERITIES.indexOf(severity);
    return [...byText.values()].sort((a, b) => rankOf(a) - rankOf(b)).slice(0, NOTICES_MAX);
  }

  #pollNextMembers(running: ReadonlyMap<string, string>): void {
    for (const node of this.#readiness.keys()) if (!running.has(node)) this.#readiness.delete(node);
    const { monotonicMs } = systemNow();
    if (monotonicMs - this.#lastRoundMs < ROUND_EVERY_MS) return;
    this.#lastRoundMs = monotonicMs;
    if (this.#pollOffset >= running.size) this.#pollOffset = 0;
    const batch = [...running].slice(this.#pollOffset, this.#pollOffset + ASKED_PER_ROUND);
    this.#pollOffset += ASKED_PER_ROUND;
    for (const [node, api] of batch) {
      // Finding out the version may cost a second request, so only an unsupported one is checked again.
      const { version = "" } = this.#readiness.get(node) ?? {};
      new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).readiness(isSupported(version) ? version : undefined).then(
        (readiness) => this.#readiness.set(node, readiness),
        () => this.#readiness.delete(node), // Membership decides whether the agent is dead.
      );
    }
  }
}

function currentSecond(): number {
  return Math.floor(systemNow().monotonicMs / 1000);
}
