/**
 * Collects what each region has told a router about one app, while the router builds its cached result for that app
 * (the snapshot). If `shop` runs in iad and fra, `add` is called for both. Nothing is requested here, because the
 * connection (link) to each region caches the app's state in its `mirror`.
 */
import type { Plan, PlannedRequest, RegionAnswer, RouterConfig } from "@patina/placement";
import {
  type Clock,
  delaysOf,
  type DetailLevel,
  flagIncompleteRows,
  lastKnownExpiryMs,
  liveAnswer,
  type MirrorEntry,
  regionAgeFunction,
  type RegionLink,
  type RegionPart,
  type SnapshotData,
  unreachableAnswer,
  type ViewConfig,
} from "@patina/view";
import { availabilityOf } from "./region-availability.js";

export interface CollectOptions {
  readonly clock: Clock;
  readonly config: RouterConfig;
  readonly viewConfig: ViewConfig;
}

type CacheEntry = Readonly<MirrorEntry<RegionPart>>;

const AWAITED = "its first answer is on its way";

export class CollectedRegions {
  /** One answer for each region that is not awaited: the app's machines, "no such app", or "unreachable". */
  readonly answers: RegionAnswer[] = [];
  /** The regions from which the app has only just been requested, and whose reply may still arrive. */
  readonly awaited = new Set<string>();
  /** For each live region, a function that computes the current delay between its agent and this router. */
  readonly liveAges: SnapshotData["ageMs"][] = [];
  /** When the snapshot has to be rebuilt even if nothing changes. */
  expiresAtMs = Infinity;
  readonly #app: string;
  /** Whether the caller needs the machines' whole rows, or only the columns for endpoint lists. */
  readonly #need: DetailLevel;
  readonly #options: CollectOptions;

  constructor(app: string, need: DetailLevel, options: CollectOptions) {
    this.#app = app;
    this.#need = need;
    this.#options = options;
  }

  /** Adds the region `ask.region` as awaited, live or unreachable, depending on what its link has cached. */
  add(ask: PlannedRequest, link: RegionLink): void {
    const { clock, viewConfig } = this.#options;
    const entry = link.mirror.get(this.#app);
    const nowMs = clock.monotonicMs();
    if (entry === undefined) return; // The link is not subscribed to the app.
    const availability = availabilityOf({ ask, link, entry }, this.#need, viewConfig.firstReplyMs, nowMs);
    switch (availability.kind) {
      case "awaited":
        this.awaited.add(ask.region);
        return this.expireBy(availability.untilMs);
      case "live":
        return this.#addLive(ask.region, link, entry, availability.appState, nowMs);
      case "unreachable":
        return this.#addUnreachable(ask, link, availability.reason, nowMs);
    }
  }

  /** Adds the machines of a region in which an agent is sending the app's changes to this router. */
  #addLive(region: string, link: RegionLink, entry: CacheEntry, appState: RegionPart, nowMs: number): void {
    // The data ages on two hops. The first is from the region to that agent, and its delay is stored in the answer.
    const agentDelays = delaysOf(link, entry, nowMs);
    // If the cache lacks some columns or long values, a caller that needs whole rows gets a warning.
    const stateForCaller = flagIncompleteRows(this.#need, appState);
    const machinesWithAge = liveAnswer(region, stateForCaller, agentDelays);
    this.answers.push(machinesWithAge);
    // The second is from the agent to this router. Its delay changes with every ping, so it is computed whenever the
    // snapshot is served.
    const computeRouterDelay = regionAgeFunction(link.mirror, entry, region);
    this.liveAges.push(computeRouterDelay);
  }

  /**
   * Adds an unreachable region. Its answer includes the last known machines for up to `silentKeepMs`. The snapshot must
   * expire at the end of that time, so that those machines are removed.
   */
  #addUnreachable(ask: PlannedRequest, link: RegionLink, reason: string, nowMs: number): void {
    const { config } = this.#options;
    const retention = { app: this.#app, need: this.#need, nowMs, keepMs: config.silentKeepMs };
    const answer = unreachableAnswer(ask, reason, link, retention);
    this.answers.push(answer);
    const lastKnownMachines = answer.outcome === "unreachable" ? answer.last : undefined;
    if (lastKnownMachines === undefined) return;
    const machinesExpireAtMs = lastKnownExpiryMs(ask, link, retention) + 1; // `lastKnownExpiryMs` is inclusive.
    this.expireBy(machinesExpireAtMs);
  }

  expireBy(atMs: number): void {
    this.expiresAtMs = Math.min(this.expiresAtMs, atMs);
  }

  /** Returns the lookup's plan, with the awaited regions moved from its lists of regions to ask into `missing`. */
  withoutAwaited(plan: Plan): Plan {
    const isSettled = ({ region }: PlannedRequest): boolean => !this.awaited.has(region);
    const missing = [...plan.missing];
    for (const region of this.awaited) missing.push({ region, reason: AWAITED });
    return { ...plan, asks: plan.asks.filter(isSettled), fallback: plan.fallback.filter(isSettled), missing };
  }
}
