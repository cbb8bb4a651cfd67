/**
 * One lookup of an app at a router, with the rules of failover: when a region counts as unreachable, how long its last
 * known machines stay listed, when further regions are searched, and which routes the regions have disproved.
 *
 * A lookup fetches nothing. Its caller takes the regions from `nextRound`, adds a report for each, and repeats that
 * until no round is left. The view reports its cached states, and `/placement` reports the regions' responses.
 */
import {
  asLocalIf,
  type Correction,
  correctionsOf,
  mergeRegions,
  needsFallback,
  type Placement,
  type Plan,
  type PlannedRequest,
  type RegionAnswer,
  type RouterConfig,
} from "@patina/placement";
import {
  type Clock,
  type DetailLevel,
  flagIncompleteRows,
  machinesIn,
  type MirrorEntry,
  type RegionLink,
  type RegionPart,
} from "@patina/view";
import type { RegionLinks } from "./region-links.ts";

export interface LookupOptions {
  readonly clock: Clock;
  readonly config: RouterConfig;
  readonly links: RegionLinks;
  /** Called when a region does not have an app that the index lists for it. */
  readonly onCorrection: (correction: Correction) => void;
}

/** The app's state in one region, or the reason why the router has no current state. */
export type Report = StateReport | { readonly part?: undefined; readonly failure: string };

interface StateReport {
  readonly part: RegionPart;
  /** How far this router is behind the region's agent. */
  readonly linkMs: number;
  /** How long the state has been in this router's cache. */
  readonly heldMs: number;
  /** How long the agent's whole replica may have been missing changes, or 0 if it is current. */
  readonly staleMs: number;
  /** Whether the region has the write that the client waits for. Undefined if the client names none. */
  readonly hasWaited?: boolean | undefined;
}

const AWAITED = "its first answer is on its way";
const STALE_AGENT = "its agent may lack changes of its region";

export class Lookup {
  readonly plan: Plan;
  /** The regions of all rounds so far. */
  readonly asked: PlannedRequest[] = [];
  readonly answers: RegionAnswer[] = [];
  /** When the result becomes outdated because an unreachable region's machines expire. */
  expiresAtMs = Infinity;
  readonly #need: DetailLevel;
  readonly #options: LookupOptions;

  constructor(plan: Plan, need: DetailLevel, options: LookupOptions) {
    this.plan = plan;
    this.#need = need;
    this.#options = options;
  }

  /** Whether some region's report has not been added yet. */
  get isPending(): boolean {
    return this.answers.length < this.asked.length;
  }

  /** Returns the regions to ask next. There are none if the search is over, or has to wait for a report. */
  nextRound(): readonly PlannedRequest[] {
    const round = this.asked.length === 0 ? this.plan.asks : this.#fallbackRound();
    this.asked.push(...round);
    return round;
  }

  add(ask: PlannedRequest, report: Report): void {
    const checked = unlessRestoredSince(ask, report);
    const answer =
      checked.part === undefined ? this.#unreachable(ask, checked.failure) : answerOf(ask.region, checked, this.#need);
    this.answers.push(answer);
  }

  /** Whether the region's machines would still be listed if it were unreachable. */
  hasLastKnown(ask: PlannedRequest): boolean {
    return this.#lastKnown(ask) !== undefined;
  }

  /** Merges the answers so far, and reports the routes that they disprove. A region without a report is missing. */
  finish(): Placement {
    const { clock, onCorrection } = this.#options;
    const plan = this.isPending ? this.#planWithoutAwaited() : this.plan;
    for (const correction of correctionsOf(plan, this.answers)) onCorrection(correction);
    return asLocalIf(plan.isLocal === true, mergeRegions(plan, this.answers, clock.now()));
  }

  #fallbackRound(): readonly PlannedRequest[] {
    const { asks, fallback } = this.plan;
    const areAllAsked = this.asked.length === asks.length + fallback.length;
    // A region whose report is still awaited may have a healthy machine.
    return !areAllAsked && !this.isPending && needsFallback(this.plan, this.answers) ? fallback : [];
  }

  #unreachable(ask: PlannedRequest, reason: string): RegionAnswer {
    const answer = { region: ask.region, outcome: "unreachable", reason } as const;
    const known = this.#lastKnown(ask);
    if (known === undefined) return answer;
    this.expiresAtMs = Math.min(this.expiresAtMs, known.keptUntilMs + 1);
    return { ...answer, last: { ...machinesIn(flagIncompleteRows(this.#need, known.part)), ageMs: known.ageMs } };
  }

  /** Often only the link to a region is broken, so its machines stay listed for `silentKeepMs`. */
  #lastKnown(ask: PlannedRequest): { part: RegionPart; ageMs: number; keptUntilMs: number } | undefined {
    const { clock, config, links } = this.#options;
    const link = links.find(ask.region);
    const entry = link?.mirror.get(this.plan.app);
    if (link === undefined || entry?.part === undefined || entry.part.class === null) return undefined;
    const { part } = entry;
    const nowMs = clock.monotonicMs();
    const sinceConfirmedMs = link.mirror.ageMs(entry, nowMs);
    const untilMs = nowMs + config.silentKeepMs - sinceConfirmedMs;
    // Machines from before a restore last only for a short handover period.
    const keptUntilMs =
      part.generation < ask.generation ? Math.min(untilMs, link.handoverEndMs(ask.generation)) : untilMs;
    if (nowMs > keptUntilMs) return undefined;
    const lagMs = agentLagMs(part, nowMs - entry.atMs, link.staleness.msAt(nowMs));
    return { part, ageMs: Math.max(link.mirror.reportedAgeMs(entry, nowMs), lagMs), keptUntilMs };
  }

  #planWithoutAwaited(): Plan {
    const { plan } = this;
    const awaited = this.asked.filter(({ region }) => !this.answers.some((it) => it.region === region));
    const isSettled = (ask: PlannedRequest): boolean => !awaited.includes(ask);
    const missing = [...plan.missing, ...awaited.map(({ region }) => ({ region, reason: AWAITED }))];
    return { ...plan, asks: plan.asks.filter(isSettled), fallback: plan.fallback.filter(isSettled), missing };
  }
}

/** Reports a cached state, provided that its changes still arrive. The caller accounts for the link's own delay. */
export function cachedReport(
  ask: PlannedRequest,
  link: RegionLink,
  entry: Readonly<MirrorEntry<RegionPart>>,
  nowMs: number,
): Report {
  const { part, atMs } = entry;
  const failure = link.whyStale(entry, nowMs);
  if (failure !== undefined || part === undefined) return { failure: failure ?? "no answer" };
  return unlessRestoredSince(ask, { part, linkMs: 0, heldMs: nowMs - atMs, staleMs: link.staleness.msAt(nowMs) });
}

function unlessRestoredSince({ generation }: PlannedRequest, report: Report): Report {
  const predatesRestore = report.part !== undefined && report.part.generation < generation;
  return predatesRestore ? { failure: `generation ${generation} has not answered yet` } : report;
}

export function outcomeOf({ part, staleMs }: StateReport): RegionAnswer["outcome"] {
  if (part.class !== null) return "here";
  // An agent that may lack changes cannot prove that an app is absent.
  return staleMs > 0 ? "unreachable" : "not-here";
}

function answerOf(region: string, report: StateReport, need: DetailLevel): RegionAnswer {
  const { part, linkMs, heldMs, staleMs, hasWaited = false } = report;
  const { generation } = part;
  const outcome = outcomeOf(report);
  if (outcome === "unreachable") return { region, outcome, reason: STALE_AGENT };
  if (outcome === "not-here") return { region, outcome, generation, hasWaited };
  const lagMs = agentLagMs(part, heldMs, staleMs);
  return {
    region,
    outcome,
    generation,
    hasWaited,
    ageMs: linkMs + lagMs,
    isBehind: lagMs > 0,
    ...machinesIn(flagIncompleteRows(need, part)),
    ...(staleMs > 0 && { lack: STALE_AGENT }),
  };
}

/**
 * Estimates how far an agent is behind its region. An agent that was current sends each change, so its lag stays 0. One
 * that was 2 s behind when the state arrived 3 s ago may have received nothing since, so it now counts as 5 s behind.
 */
function agentLagMs(part: RegionPart, heldMs: number, staleMs: number): number {
  const onArrivalMs = part.age_ms ?? 0;
  return Math.max(staleMs, onArrivalMs === 0 ? 0 : Math.ceil(onArrivalMs + heldMs));
}
