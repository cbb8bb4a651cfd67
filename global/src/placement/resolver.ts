/** Runs resolutions: sends their requests, and reports answers and timeouts back to them. */
import { AppError, asAppError, assert, type Now } from "@patina/base";
import {
  AnswerCache,
  defaultRouterConfig,
  type CacheInputs,
  InputsVersion,
  type Placement,
  type Plan,
  planResolve,
  RegionHealth,
  Resolution,
  type ResolutionEffect,
  type ResolutionInput,
  type ResolveOptions,
  type RouterConfig,
  type RouterView,
  CachedResolution,
  type Switches,
} from "@patina/router";
import { systemNow } from "@patina/system";
import type { RouterMetrics } from "@patina/telemetry";
import { askAgent } from "../regions/ask.js";
import type { Doubt } from "../regions/doubts.js";

export interface ResolverOptions {
  readonly view: () => RouterView;
  readonly switches: () => Switches;
  readonly onDoubt: (doubt: Doubt) => void;
  readonly metrics: RouterMetrics;
  readonly config?: RouterConfig;
  readonly now?: () => Now;
  /** Asks an agent of a region; over HTTP by default. */
  readonly ask?: typeof askAgent;
}

/** Concurrent resolutions. Further ones are refused with `too-many`. */
const UNDER_WAY_MAX = 4096;

export class Resolver {
  readonly config: RouterConfig;
  readonly health: RegionHealth;
  readonly #answers: AnswerCache;
  readonly #options: ResolverOptions;
  readonly #now: () => Now;
  readonly #inputsVersion = new InputsVersion();
  readonly #rttMs = (region: string): number | undefined => this.health.rttMs(region);
  #underWay = 0;

  constructor(options: ResolverOptions) {
    this.#options = options;
    this.config = options.config ?? defaultRouterConfig;
    this.#now = options.now ?? systemNow;
    this.health = new RegionHealth(this.config);
    this.#answers = new AnswerCache(this.config);
  }

  /** Asks the regions again after an app's route has changed. */
  outdate(app: string): void {
    this.#answers.outdate(app);
  }

  plan(app: string, options: ResolveOptions, now = this.#now(), view = this.#view()): Plan {
    const { features } = this.#options.switches();
    const config = features.includes("probe") ? { ...this.config, probesMax: 0 } : this.config;
    const plan = planResolve(view, app, options, now, config);
    return features.includes("kept") ? { ...plan, keptMaxMs: 0 } : plan;
  }

  /**
   * Resolves from cached answers only. Undefined if a region has to be asked, the index answers, or too many resolutions are
   * running.
   */
  resolveAlone(app: string, options: ResolveOptions): CachedResolution | undefined {
    if (this.#underWay >= UNDER_WAY_MAX) return undefined;
    const [now, view] = [this.#now(), this.#view()];
    const plan = this.plan(app, options, now, view);
    const resolution = this.#open(plan);
    if (!resolution.needsNobody(now)) return undefined;
    const [done] = resolution.start(now);
    assert(done?.kind === "done", "a resolution that needs nobody ends at once");
    const standing = CachedResolution.of(plan, done, this.#ground(now, view));
    if (standing !== undefined) this.#finish(done);
    return standing;
  }

  /** Returns the current ages for a cached resolution, in its order; undefined if it is outdated. */
  resolveAgain(standing: CachedResolution): readonly number[] | undefined {
    if (this.#underWay >= UNDER_WAY_MAX) return undefined;
    const now = this.#now();
    const ages = standing.agesAt(now.monotonicMs, this.#ground(now, this.#view()));
    if (ages !== undefined) this.#finish(standing.done);
    return ages;
  }

  #view(): RouterView {
    const { fib, regions, complete, expected = [] } = this.#options.view();
    return { fib, regions, complete, expected, rttMs: this.#rttMs };
  }

  #ground(now: Now, view: RouterView): CacheInputs {
    const edition = this.#inputsVersion.edition(view, now, this.config, [this.#options.switches()]);
    return { edition, fib: view.fib, answers: this.#answers };
  }

  /** Throws `too-many`. */
  async resolve(app: string, options: ResolveOptions): Promise<Placement> {
    if (this.#underWay >= UNDER_WAY_MAX) {
      throw new AppError("too-many", `${UNDER_WAY_MAX} resolutions are under way`, { hint: "Ask another router." });
    }
    const plan = this.plan(app, options);
    this.#underWay++;
    try {
      return await this.#run(plan);
    } finally {
      this.#underWay--;
    }
  }

  #open(plan: Plan): Resolution {
    return new Resolution(plan, { health: this.health, answers: this.#answers, config: this.config });
  }

  async #run(plan: Plan): Promise<Placement> {
    const resolution = this.#open(plan);
    return new Promise((resolve) => {
      const timers = new Set<NodeJS.Timeout>();
      const step = (input: ResolutionInput): void => perform(resolution.handle(input, this.#now()));
      const perform = (effects: readonly ResolutionEffect[]): void => {
        for (const effect of effects) {
          if (effect.kind === "ask") void this.#ask(plan, effect.region, effect.api).then(step);
          else if (effect.kind === "wake") {
            if (this.#options.switches().features.includes("hedge")) continue;
            timers.add(setTimeout(() => step({ kind: "wake", region: effect.region }), effect.afterMs));
          } else {
            for (const timer of timers) clearTimeout(timer);
            this.#finish(effect);
            resolve(effect.placement);
          }
        }
      };
      perform(resolution.start(this.#now()));
    });
  }

  async #ask(plan: Plan, region: string, api: string): Promise<ResolutionInput> {
    const { metrics, ask = askAgent } = this.#options;
    const beganMs = this.#now().monotonicMs;
    const count = (outcome: string): void => metrics.onAsk(outcome, (this.#now().monotonicMs - beganMs) / 1000);
    try {
      const answer = await ask(plan, region, api, this.config.askTimeoutMs);
      count(answer.outcome);
      return { kind: "answered", api, answer };
    } catch (thrown) {
      count("failed");
      const error = asAppError(thrown);
      return { kind: "failed", region, api, reason: error.message, isSilent: error.code === "agent-unreachable" };
    }
  }

  #finish({ placement, corrections }: Extract<ResolutionEffect, { kind: "done" }>): void {
    this.#options.metrics.onResolved(placement.result, corrections.length);
    for (const { region, app, generation } of corrections) {
      this.#options.onDoubt({ region, app, reason: `generation ${generation} of the region denies it` });
    }
  }
}
