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
import {
  lacksHealthyMachine,
  type Placement,
  placementResponse,
  type Plan,
  type PlannedRequest,
  type ResolveOptions,
} from "@patina/placement";
import { type AppSnapshot, type AskResult, type RegionPart, tellsNothing, type View } from "@patina/view";
import { cachedReport, Lookup, type LookupOptions, outcomeOf, type Report } from "./lookup.ts";
import type { RouterSource } from "./router-source.ts";

export interface Resolved {
  readonly placement: Placement;
  /**
   * Set if the placement comes entirely from the cache. Returns the present age of each region's data, or undefined
   * once the placement may no longer be served.
   */
  readonly agesAt?: ((nowMs: number) => number[] | undefined) | undefined;
  /** Set if the placement can be served again, once its regions have confirmed their reports. */
  readonly confirmable?: Confirmable;
}

interface Confirmable {
  readonly reports: ReadonlyMap<string, Report>;
  /** False once the app has changed, or the router might choose or order its regions differently. */
  readonly isPlanValid: (nowMs: number) => boolean;
}

interface Request {
  readonly app: string;
  readonly options: ResolveOptions;
  readonly done: (resolved: Resolved) => void;
  readonly earlier: Resolved | undefined;
  /** The regions' responses to this request so far. */
  readonly reports: Map<string, Report>;
  /** It has already waited for a switch to restored data. */
  readonly isRepeated?: true;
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
    const request: Request = { app, options, done, earlier, reports: new Map() };
    if (earlier?.confirmable?.isPlanValid(this.#options.clock.monotonicMs()) === true)
      this.#confirm(request, earlier, earlier.confirmable);
    else this.#lookUp(request);
  }

  /** Asks the same regions as last time. Planning and merging cost more, and are needed only after a change. */
  #confirm(request: Request, earlier: Resolved, { reports }: Confirmable): void {
    const releaseSlot = this.#options.view.acquireWaitingSlot();
    let isConfirmed = true;
    for (const [region, { part }] of reports) {
      this.#ask(request, region, (report) => {
        // A state remains the same object until the region sends a new one.
        isConfirmed &&= report.part !== undefined && report.part === part && report.staleMs === 0;
        if (request.reports.size < reports.size) return;
        releaseSlot();
        if (isConfirmed) request.done(earlier);
        else this.#lookUp(request);
      });
    }
  }

  #lookUp(request: Request): void {
    const { source, view } = this.#options;
    const { app, options, done, earlier, reports } = request;
    const lookup = new Lookup(source.plan(app, options), "rows", this.#options);
    discardIfOvertaken(reports, lookup.plan);
    // The subscription keeps the app's machines in case a region becomes unreachable.
    const snapshot = lookup.plan.asks.length === 0 ? undefined : view.subscribeIfPossible(app);
    const isPlanValid = snapshot && this.#planCheck(snapshot);
    let releaseSlot: (() => void) | undefined;
    const advance = (): void => {
      for (const ask of this.#nextRequests(lookup, reports)) {
        releaseSlot ??= view.acquireWaitingSlot();
        this.#ask(request, ask.region, (report) => {
          lookup.add(ask, report);
          advance();
        });
      }
      if (lookup.isPending) return;
      releaseSlot?.();
      const caller = { near: options.near, places: view.regions };
      const placement = placementResponse(lookup.plan, lookup.finish(), earlier?.placement, caller);
      const mayWait = tellsNothing(placement) && request.isRepeated !== true;
      if (mayWait && view.subscribeIfPossible(app)?.isUnsettled === true)
        return view.whenLoaded(app, () => this.#lookUp({ ...request, reports: new Map(), isRepeated: true }));
      const isReusable = isPlanValid !== undefined && placement.result === "found";
      done({ placement, ...(isReusable && this.#waysToReuse(lookup, { reports, isPlanValid })) });
    };
    advance();
  }

  /** Adds the reports that need no request, and returns the regions that have to be asked. */
  #nextRequests(lookup: Lookup, received: Request["reports"]): PlannedRequest[] {
    const { links } = this.#options;
    const round = lookup.nextRound();
    if (round.length === 0) return [];
    const hasAlternative =
      lookup.answers.some(({ outcome }) => outcome === "here") ||
      round.some(({ region }) => !links.getOrOpen(region).isTimingOut);
    const requests: PlannedRequest[] = [];
    for (const ask of round) {
      const report =
        received.get(ask.region) ?? this.#cached(lookup, ask) ?? this.#skipped(lookup, ask, hasAlternative);
      if (report === undefined) requests.push(ask);
      else lookup.add(ask, report);
    }
    return requests.length > 0 ? requests : this.#nextRequests(lookup, received);
  }

  #cached({ plan }: Lookup, ask: PlannedRequest): Report | undefined {
    const { clock, links } = this.#options;
    const link = links.getOrOpen(ask.region);
    const entry = plan.keptMaxMs > 0 ? link.mirror.get(plan.app) : undefined;
    if (entry === undefined) return undefined;
    const nowMs = clock.monotonicMs();
    const report = cachedReport(ask, link, entry, nowMs);
    if (report.part === undefined || report.part.short === true) return undefined;
    const linkMs = link.mirror.reportedAgeMs(entry, nowMs);
    return linkMs <= plan.keptMaxMs ? { ...report, linkMs } : undefined;
  }

  #skipped(lookup: Lookup, ask: PlannedRequest, hasAlternative: boolean): Report | undefined {
    const { isTimingOut, failure = "" } = this.#options.links.getOrOpen(ask.region);
    if (!isTimingOut) return undefined;
    const getsSomething = hasAlternative || (lookup.plan.keptMaxMs > 0 && lookup.hasLastKnown(ask));
    return getsSomething ? { failure: `not asked: ${failure}` } : undefined;
  }

  #ask({ app, options, reports }: Request, region: string, done: (report: Report) => void): void {
    const { clock, links, onAsked } = this.#options;
    const { wait } = options;
    const beganMs = clock.monotonicMs();
    const send = (): void =>
      links.getOrOpen(region).fetchOrPing(app, onResult, wait && `${wait.origin}:${wait.version}`);
    const onResult = (result: AskResult<RegionPart>): void => {
      const nowMs = clock.monotonicMs();
      const awaitsLargeApp = result.api !== undefined && result.isUnsent && nowMs - beganMs < UNSENT_WAIT_MS;
      // The router may have dropped the region and its link meanwhile.
      if (awaitsLargeApp && links.find(region) !== undefined) return void clock.after(UNSENT_AGAIN_MS, send);
      const report = reportOf(result, nowMs);
      reports.set(region, report);
      onAsked?.(report.part === undefined ? "failed" : outcomeOf(report), nowMs - beganMs);
      done(report);
    };
    send();
  }

  /** Do not inline this: a closure created in the caller would retain the request, and all earlier results with it. */
  #planCheck(snapshot: AppSnapshot): Confirmable["isPlanValid"] {
    const { links } = this.#options;
    const { planVersion } = links;
    return (nowMs) => snapshot.touchAndCheckServable(nowMs) && links.planVersion === planVersion;
  }

  #waysToReuse({ plan, answers }: Lookup, confirmable: Confirmable): Omit<Resolved, "placement"> {
    const { reports, isPlanValid } = confirmable;
    // Any other placement has ages that grow while the app stays the same, or depends on a search.
    const isFirstRoundAlone = answers.length === plan.asks.length && plan.unasked.length === 0;
    if (!isFirstRoundAlone || !answers.every((it) => it.outcome === "here" && it.isBehind !== true)) return {};
    if (reports.size === 0) return { agesAt: this.#agesWhileValid(plan, isPlanValid) };
    const asksEveryTime = plan.keptMaxMs === 0 && plan.wait === undefined && reports.size === answers.length;
    // An unhealthy app is planned each time, because `planVersion` reflects new fallback regions only after a delay.
    return asksEveryTime && !lacksHealthyMachine(plan, answers) ? { confirmable } : {};
  }

  #agesWhileValid({ app, asks, keptMaxMs }: Plan, isPlanValid: Confirmable["isPlanValid"]): Resolved["agesAt"] {
    const cached = asks.map(({ region }) => {
      const { mirror } = this.#options.links.getOrOpen(region);
      return { mirror, entry: mirror.get(app) };
    });
    return (nowMs) => {
      if (!isPlanValid(nowMs)) return undefined;
      const ages = cached.map(({ mirror, entry }) =>
        entry === undefined ? Infinity : mirror.reportedAgeMs(entry, nowMs),
      );
      return ages.every((ageMs) => ageMs <= keptMaxMs) ? ages : undefined;
    };
  }
}

/**
 * The reports of a failed confirmation are older than the plan. If the app has left a region meanwhile, its machines may
 * have moved to one that has already reported. The regions that responded are then asked again, as they are after a
 * restore.
 */
function discardIfOvertaken(reports: Map<string, Report>, { asks }: Plan): void {
  const isOvertaken = [...reports].some(
    ([region, { part }]) =>
      !asks.some((ask) => ask.region === region && ask.generation <= (part?.generation ?? Infinity)),
  );
  if (isOvertaken) for (const [region, { part }] of reports) if (part !== undefined) reports.delete(region);
}

function reportOf(result: AskResult<RegionPart>, nowMs: number): Report {
  if (result.api === undefined) return { failure: result.failure };
  const { reply, isUnsent, waited, staleMs, arrivedMs = nowMs } = result;
  if (reply?.part !== undefined)
    return { part: reply.part, linkMs: 0, heldMs: nowMs - arrivedMs, staleMs, hasWaited: waited };
  return { failure: reply?.failure ?? (isUnsent ? "its machines are still on their way" : "its agent sent no state") };
}
