/**
 * Resolves `/placement` requests on a router. Without `max_age`, it asks every region in the lookup's plan for the
 * app's current state, which for a subscribed app costs a few bytes each way. With `max_age`, it uses the cached state
 * if that is recent enough.
 */
import { appNameProblem, asAppError } from "@patina/base";
import {
  type Ask,
  type Correction,
  correctionsOf,
  mergeAnswers,
  needsFallback,
  type Placement,
  type Plan,
  type RegionAnswer,
  type ResolveOptions,
  type RouterConfig,
} from "@patina/placement";
import type { Clock } from "../clock.js";
import type { AppSnapshot } from "../app-snapshot.js";
import type { View } from "../view.js";
import { agesOf, answerOf, partFor, unreachable, whyReplaced } from "../sources/region-answers.js";
import type { RegionLinks } from "./region-links.js";
import type { RouterSource } from "./router-source.js";

export interface Resolved {
  readonly placement: Placement;
  readonly corrections: readonly Correction[];
}

/** A placement built from cached states alone. It can be served again with updated ages. */
export interface CachedPlacement {
  readonly placement: Placement;
  /** The present ages of its regions; undefined once it is outdated or too old. */
  readonly agesAt: (nowMs: number) => number[] | undefined;
}

export interface ResolverOptions {
  readonly clock: Clock;
  readonly config: RouterConfig;
  readonly links: RegionLinks;
  readonly source: RouterSource;
  readonly view: View;
  readonly onAsked?: (outcome: string, tookMs: number) => void;
}

/**
 * A large app does not fit into a response, and is sent separately. The request is repeated until the app has arrived,
 * for at most this long.
 */
const UNSENT_WAIT_MS = 1500;
const UNSENT_AGAIN_MS = 50;

export class Resolver {
  readonly #options: ResolverOptions;

  constructor(options: ResolverOptions) {
    this.#options = options;
  }

  /** Returns undefined if any region has to be asked, or is known only from the index. */
  fromCache(app: string, options: ResolveOptions): CachedPlacement | undefined {
    const { clock, links, source } = this.#options;
    const plan = source.plan(app, options);
    // `keptMaxMs` is the greatest age that a cached state may have, and is 0 if the cache must not be used.
    const snapshot = plan.keptMaxMs > 0 && plan.unasked.length === 0 ? this.#follow(plan) : undefined;
    const answers = plan.asks.flatMap((ask) => this.#cachedAnswer(plan, ask) ?? []);
    if (snapshot === undefined || answers.length < plan.asks.length) return undefined;
    if (answers.some((answer) => answer.outcome !== "here" || answer.isBehind === true)) return undefined;
    if (plan.fallback.length > 0 && needsFallback(plan, answers)) return undefined;
    const placement = mergeAnswers(plan, answers, clock.now());
    const { planVersion } = links;
    const parts = placement.regions
      .map(({ region }) => links.to(region).mirror)
      .map((it) => [it, it.get(app)] as const);
    const agesAt = (nowMs: number): number[] | undefined => {
      if (!snapshot.isCurrent(nowMs) || links.planVersion !== planVersion) return undefined;
      const ages = parts.map(([mirror, entry]) => (entry === undefined ? Infinity : mirror.ageMs(entry, nowMs)));
      return ages.every((ageMs) => ageMs <= plan.keptMaxMs) ? ages : undefined;
    };
    // The source `kept` marks a region that was read from the cache.
    return placement.regions.every((it) => it.source === "kept") ? { placement, agesAt } : undefined;
  }

  /**
   * Asks the regions. If nothing has changed, the result is `earlier`, a previous placement for the same request.
   * Throws `too-many`.
   */
  resolve(app: string, options: ResolveOptions, done: (resolved: Resolved) => void, earlier?: Placement): void {
    const { clock, source, view } = this.#options;
    const plan = source.plan(app, options);
    const stopWaiting = view.admitWaiting();
    const finish = (answers: readonly RegionAnswer[]): void => {
      stopWaiting();
      done({ placement: mergeAnswers(plan, answers, clock.now(), earlier), corrections: correctionsOf(plan, answers) });
    };
    this.#follow(plan);
    this.#askAll(plan, plan.asks, false, (answers) => {
      // The fallback regions are asked only if the preferred ones have no healthy machine.
      if (plan.fallback.length === 0 || !needsFallback(plan, answers)) return finish(answers);
      const isFound = answers.some(({ outcome }) => outcome === "here");
      this.#askAll(plan, plan.fallback, isFound, (more) => finish([...answers, ...more]));
    });
  }

  /**
   * Subscribes to the app, so that its last known machines remain if a region becomes unreachable. If the view is full,
   * the lookup works without that.
   */
  #follow({ app, asks }: Plan): AppSnapshot | undefined {
    if (asks.length === 0 || appNameProblem(app) !== undefined) return undefined;
    try {
      return this.#options.view.peek(app);
    } catch (thrown) {
      if (asAppError(thrown).code !== "too-many") throw thrown;
      return undefined;
    }
  }

  /** The region's cached state, if it has whole rows, is still being updated, and is recent enough for the plan. */
  #cachedAnswer({ app, keptMaxMs }: Plan, { region, generation }: Ask): RegionAnswer | undefined {
    const link = this.#options.links.to(region);
    const entry = link.mirror.get(app);
    const nowMs = this.#options.clock.monotonicMs();
    if (entry?.part === undefined || entry.part.short === true) return undefined;
    if (entry.part.generation < generation || link.whyStale(entry, nowMs) !== undefined) return undefined;
    const ageMs = link.mirror.ageMs(entry, nowMs);
    return ageMs <= keptMaxMs ? answerOf(region, entry.part, agesOf(link, entry, nowMs, ageMs)) : undefined;
  }

  /**
   * Collects one answer from each region in `asks`. `isFound` means that an earlier round has already found the app.
   */
  #askAll(plan: Plan, asks: readonly Ask[], isFound: boolean, done: (answers: readonly RegionAnswer[]) => void): void {
    const { links } = this.#options;
    const answers: RegionAnswer[] = [];
    const onAnswer = (answer: RegionAnswer): void => {
      if (answers.push(answer) === asks.length) done(answers);
    };
    if (asks.length === 0) return done(answers);
    // Asking an unresponsive region takes the whole deadline, which is worthwhile only if the caller would otherwise
    // get nothing.
    const hasOtherRegions = isFound || asks.some(({ region }) => !links.to(region).isSilent);
    for (const ask of asks) {
      const cached = plan.keptMaxMs > 0 ? this.#cachedAnswer(plan, ask) : undefined;
      const { isSilent, failure = "" } = links.to(ask.region);
      const answerIfSkipped = isSilent ? this.#unreachable(plan, ask, `not asked: ${failure}`) : undefined;
      const mayUseLastKnown =
        plan.keptMaxMs > 0 && answerIfSkipped?.outcome === "unreachable" && answerIfSkipped.last !== undefined;
      if (cached !== undefined) onAnswer(cached);
      else if (answerIfSkipped !== undefined && (hasOtherRegions || mayUseLastKnown)) onAnswer(answerIfSkipped);
      else this.#ask(plan, ask, onAnswer);
    }
  }

  #ask(
    plan: Plan,
    ask: Ask,
    onAnswer: (answer: RegionAnswer) => void,
    beganMs = this.#options.clock.monotonicMs(),
  ): void {
    const { clock, links, onAsked } = this.#options;
    const wait = plan.wait && `${plan.wait.origin}:${plan.wait.version}`;
    links.to(ask.region).ask(
      plan.app,
      (result) => {
        // `result.api` is the agent that responded. If none did, the result has only a `failure`.
        const isUnsent = result.api !== undefined && result.isUnsent;
        if (isUnsent && clock.monotonicMs() - beganMs < UNSENT_WAIT_MS && links.find(ask.region) !== undefined)
          return void clock.after(UNSENT_AGAIN_MS, () => this.#ask(plan, ask, onAnswer, beganMs));
        const whyNoState = isUnsent ? "its machines are still on their way" : "its agent sent no state";
        const { part, failure = whyNoState } =
          result.api === undefined ? { part: undefined, ...result } : (result.reply ?? {});
        const nowMs = clock.monotonicMs();
        const { waited, staleMs = 0, arrivedMs = nowMs } = result.api === undefined ? {} : result;
        const replacedReason = whyReplaced(ask, part);
        const answer =
          part === undefined || replacedReason !== undefined
            ? this.#unreachable(plan, ask, replacedReason ?? failure)
            : answerOf(ask.region, partFor("rows", part), { linkMs: 0, heldMs: nowMs - arrivedMs, staleMs }, waited);
        onAsked?.(part === undefined ? "failed" : answer.outcome, nowMs - beganMs);
        onAnswer(answer);
      },
      wait,
    );
  }

  #unreachable({ app }: Plan, ask: Ask, reason: string): RegionAnswer {
    const { clock, config, links } = this.#options;
    const link = links.find(ask.region);
    if (link === undefined) return { region: ask.region, outcome: "unreachable", reason };
    return unreachable(ask, reason, link, {
      app,
      need: "rows",
      nowMs: clock.monotonicMs(),
      keepMs: config.silentKeepMs,
    });
  }
}
