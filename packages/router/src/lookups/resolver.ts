/**
 * Supplies a `Lookup` with reports that are as fresh as a `/placement` request demands. For each region, it takes the
 * first of these options that applies:
 *
 * 1. Use the cached state, if the client's `max_age` allows that.
 * 2. Skip a region that is timing out, unless the client would then get nothing.
 * 3. Ask the region.
 *
 * The view's snapshot cannot replace this. It holds only what each link's primary has sent, whereas a request also
 * takes another agent's response if the primary is slow, and must work when the view is full.
 */
import { type Placement, placementResponse, type PlannedRequest, type ResolveOptions } from "@patina/placement";
import type { AppSnapshot, AskResult, RegionPart, View } from "@patina/view";
import { cachedReport, Lookup, type LookupOptions, type Report } from "./lookup.js";
import type { RouterSource } from "./router-source.js";

export interface Resolved {
  readonly placement: Placement;
  /**
   * Set if the placement comes entirely from the cache. Returns the present age of each region's data, or undefined
   * once the placement may no longer be served.
   */
  readonly agesAt?: ((nowMs: number) => number[] | undefined) | undefined;
}

export interface ResolverOptions extends LookupOptions {
  readonly source: RouterSource;
  readonly view: View;
  readonly onAsked?: (outcome: string, tookMs: number) => void;
}

/** How long to keep asking for an app that is too large for a response, and is still being sent separately. */
const UNSENT_WAIT_MS = 1500;
const UNSENT_AGAIN_MS = 50;

export class Resolver {
  readonly #options: ResolverOptions;

  constructor(options: ResolverOptions) {
    this.#options = options;
  }

  /**
   * Calls `done` at once if no region has to be asked. `earlier` is a previous result for the same request, whose
   * placement is reused if nothing has changed. Throws `too-many` if too many requests are waiting.
   */
  resolve(app: string, options: ResolveOptions, done: (resolved: Resolved) => void, earlier?: Resolved): void {
    const { source, view } = this.#options;
    const lookup = new Lookup(source.plan(app, options), "rows", this.#options);
    // The subscription keeps the app's machines in case a region becomes unreachable.
    const snapshot = lookup.plan.asks.length === 0 ? undefined : view.subscribeIfPossible(app);
    let releaseSlot: (() => void) | undefined;
    const advance = (): void => {
      for (const ask of this.#nextRequests(lookup)) {
        releaseSlot ??= view.acquireWaitingSlot();
        this.#ask(lookup, ask, advance);
      }
      if (lookup.isPending) return;
      releaseSlot?.();
      const placement = placementResponse(lookup.plan, lookup.finish(), earlier?.placement);
      const isCached = releaseSlot === undefined && snapshot !== undefined;
      done({ placement, agesAt: isCached ? this.#agesWhileValid(lookup, snapshot) : undefined });
    };
    advance();
  }

  /** Adds the reports that need no request, and returns the regions that have to be asked. */
  #nextRequests(lookup: Lookup): PlannedRequest[] {
    const { links } = this.#options;
    const round = lookup.nextRound();
    if (round.length === 0) return [];
    const hasAlternative =
      lookup.answers.some(({ outcome }) => outcome === "here") ||
      round.some(({ region }) => !links.getOrOpen(region).isTimingOut);
    const requests: PlannedRequest[] = [];
    for (const ask of round) {
      const report = this.#cached(lookup, ask) ?? this.#skipped(lookup, ask, hasAlternative);
      if (report === undefined) requests.push(ask);
      else lookup.add(ask, report);
    }
    return requests.length > 0 ? requests : this.#nextRequests(lookup);
  }

  #cached({ plan }: Lookup, ask: PlannedRequest): Report | undefined {
    const { clock, links } = this.#options;
    const link = links.getOrOpen(ask.region);
    const entry = plan.keptMaxMs > 0 ? link.mirror.get(plan.app) : undefined;
    if (entry === undefined) return undefined;
    const nowMs = clock.monotonicMs();
    const report = cachedReport(ask, link, entry, nowMs);
    if (report.part === undefined || report.part.short === true) return undefined;
    const linkMs = link.mirror.ageMs(entry, nowMs);
    return linkMs <= plan.keptMaxMs ? { ...report, linkMs } : undefined;
  }

  #skipped(lookup: Lookup, ask: PlannedRequest, hasAlternative: boolean): Report | undefined {
    const { isTimingOut, failure = "" } = this.#options.links.getOrOpen(ask.region);
    if (!isTimingOut) return undefined;
    const getsSomething = hasAlternative || (lookup.plan.keptMaxMs > 0 && lookup.hasLastKnown(ask));
    return getsSomething ? { failure: `not asked: ${failure}` } : undefined;
  }

  /** Asks the region, and adds its report. */
  #ask(lookup: Lookup, ask: PlannedRequest, done: () => void): void {
    const { clock, links, onAsked } = this.#options;
    const { app, wait } = lookup.plan;
    const beganMs = clock.monotonicMs();
    const send = (): void =>
      links.getOrOpen(ask.region).fetchOrPing(app, onResult, wait && `${wait.origin}:${wait.version}`);
    const onResult = (result: AskResult<RegionPart>): void => {
      const nowMs = clock.monotonicMs();
      const awaitsLargeApp = result.api !== undefined && result.isUnsent && nowMs - beganMs < UNSENT_WAIT_MS;
      // The router may have dropped the region and its link meanwhile.
      if (awaitsLargeApp && links.find(ask.region) !== undefined) return void clock.after(UNSENT_AGAIN_MS, send);
      const report = reportOf(result, nowMs);
      const { outcome } = lookup.add(ask, report);
      onAsked?.(report.part === undefined ? "failed" : outcome, nowMs - beganMs);
      done();
    };
    send();
  }

  /** Returns undefined unless the links' delays are all that will change while the app stays the same. */
  #agesWhileValid({ plan, answers }: Lookup, snapshot: AppSnapshot): Resolved["agesAt"] {
    const { links } = this.#options;
    const { planVersion } = links;
    const isFirstRoundAlone = answers.length === plan.asks.length && plan.unasked.length === 0;
    if (!isFirstRoundAlone || !answers.every((it) => it.outcome === "here" && it.isBehind !== true)) return undefined;
    const maxMs = plan.keptMaxMs;
    const cached = plan.asks.map(({ region }) => {
      const { mirror } = links.getOrOpen(region);
      return { mirror, entry: mirror.get(plan.app) };
    });
    return (nowMs) => {
      if (!snapshot.touchAndCheckServable(nowMs) || links.planVersion !== planVersion) return undefined;
      const ages = cached.map(({ mirror, entry }) => (entry === undefined ? Infinity : mirror.ageMs(entry, nowMs)));
      return ages.every((ageMs) => ageMs <= maxMs) ? ages : undefined;
    };
  }
}

function reportOf(result: AskResult<RegionPart>, nowMs: number): Report {
  if (result.api === undefined) return { failure: result.failure };
  const { reply, isUnsent, waited, staleMs, arrivedMs = nowMs } = result;
  if (reply?.part !== undefined)
    return { part: reply.part, linkMs: 0, heldMs: nowMs - arrivedMs, staleMs, hasWaited: waited };
  return { failure: reply?.failure ?? (isUnsent ? "its machines are still on their way" : "its agent sent no state") };
}
