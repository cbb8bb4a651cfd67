/**
 * Runs one resolution from its plan to a placement:
 *
 *   asks, in parallel ──a region has the app, or none is left to ask──► done
 *        └──no region has it──► fallback, in parallel ──► done
 *
 * For each region a cached answer is used if the caller accepts it; otherwise its agents are asked. Cached denials and open circuit
 * breakers rule regions out, as long as another region has the app or can be asked. The driver performs the effects and reports the
 * results. Inputs after `done` have no effect.
 */
import type { Now } from "@patina/base";
import type { RouterConfig } from "../config.js";
import { type Correction, correctionsOf, mergeAnswers, type Placement, type RegionAnswer } from "../merge.js";
import type { Ask, Plan } from "../plan.js";
import type { RegionHealth } from "../regions/region-health.js";
import { ageOf, type AnswerCache, type GivenAnswer } from "./answer-cache.js";
import { RegionRequest } from "./region-request.js";

export type ResolutionInput =
  | { readonly kind: "answered"; readonly api: string; readonly answer: GivenAnswer }
  | {
      readonly kind: "failed";
      readonly region: string;
      readonly api: string;
      readonly reason: string;
      /** True if the agent did not answer in time, false if it answered with an error. */
      readonly isSilent: boolean;
    }
  /** Time to ask another agent of this region. */
  | { readonly kind: "wake"; readonly region: string };

export type ResolutionEffect =
  | { readonly kind: "ask"; readonly region: string; readonly api: string }
  | { readonly kind: "wake"; readonly region: string; readonly afterMs: number }
  | { readonly kind: "done"; readonly placement: Placement; readonly corrections: readonly Correction[] };

export interface ResolutionParts {
  readonly health: RegionHealth;
  readonly answers: AnswerCache;
  readonly config: RouterConfig;
}

export class Resolution {
  readonly #plan: Plan;
  readonly #parts: ResolutionParts;
  readonly #requests = new Map<string, RegionRequest>();
  #isFallback = false;
  #isDone = false;

  constructor(plan: Plan, parts: ResolutionParts) {
    this.#plan = plan;
    this.#parts = parts;
  }

  /** True if `start` will finish at once from cached answers and the index. */
  needsNobody(now: Now): boolean {
    const recalled = this.#plan.asks.map((ask) => this.#recall(ask, now));
    const isFound = recalled.some((answer) => answer?.outcome === "here");
    return recalled.length === 0 || (isFound && !recalled.includes(undefined));
  }

  start(now: Now): ResolutionEffect[] {
    return [...this.#open(this.#plan.asks, now), ...this.#advance(now)];
  }

  handle(input: ResolutionInput, now: Now): ResolutionEffect[] {
    const region = input.kind === "answered" ? input.answer.region : input.region;
    const request = this.#requests.get(region);
    if (this.#isDone || request === undefined || request.answer !== undefined) return [];
    if (input.kind === "wake") return this.#askNext(request, now);
    if (input.kind === "failed" || isBehind(input.answer)) {
      if (input.kind === "failed") request.onFailure(input.api, input.reason, input.isSilent);
      else request.onOldAnswer(input.api, input.answer);
      return [...this.#askNext(request, now), ...this.#giveUp(request, now)];
    }
    request.onAnswer(input.answer);
    // With `wait`, the time does not show the region's usual speed.
    this.#parts.health.onAnswer(
      region,
      this.#plan.wait === undefined ? request.tookMs(input.api, now.monotonicMs) : undefined,
    );
    this.#parts.answers.keep(this.#plan.app, input.answer, now.monotonicMs);
    return this.#advance(now);
  }

  /** Starts one request per region. Skips regions that are not worth asking if others remain. */
  #open(asks: readonly Ask[], now: Now): ResolutionEffect[] {
    const requests = asks.map((ask) => new RegionRequest(ask, this.#parts.config.attemptsMax));
    for (const request of requests) this.#requests.set(request.ask.region, request);
    const recalled = requests.map((request) => this.#recall(request.ask, now));
    const isFound = recalled.some((answer) => answer?.outcome === "here");
    const open = requests.filter((_, i) => recalled[i] === undefined);
    const admitted = open.filter(({ ask }) => this.#parts.health.admit(ask.region, now.monotonicMs, ask.generation));
    const canSkip = isFound || admitted.length > 0;
    requests.forEach((request, i) => {
      const answer = recalled[i];
      if (answer !== undefined && (canSkip || answer.outcome === "here")) request.onAnswer(answer);
      else if (answer === undefined && canSkip && !admitted.includes(request)) {
        request.skip("not asked: it did not answer recent requests");
      }
    });
    const effects = requests.flatMap((request) => this.#askNext(request, now));
    for (const request of requests) if (request.ask.apis.length === 0) request.giveUp();
    return effects;
  }

  /** Adds the last known machines to a region that did not answer. */
  #withLast(answer: RegionAnswer, now: Now): RegionAnswer {
    if (answer.outcome !== "unreachable") return answer;
    const { answers, config } = this.#parts;
    const kept = answers.at(this.#plan.app, answer.region);
    if (kept?.answer.outcome !== "here") return answer;
    const ageMs = ageOf(kept, now.monotonicMs);
    const generation = this.#requests.get(answer.region)?.ask.generation ?? 0;
    if (ageMs > config.silentKeepMs || kept.answer.generation < generation) return answer;
    return { ...answer, last: { ...kept.answer, ageMs } };
  }

  #recall({ region, generation }: Ask, now: Now): GivenAnswer | undefined {
    const { app, keptMaxMs } = this.#plan;
    if (keptMaxMs === 0) return undefined;
    const kept = this.#parts.answers.recall(app, region, keptMaxMs, now.monotonicMs);
    return kept === undefined || kept.generation < generation ? undefined : kept;
  }

  #askNext(request: RegionRequest, now: Now): ResolutionEffect[] {
    const api = request.next(now.monotonicMs);
    if (api === undefined) return [];
    const { region } = request.ask;
    const afterMs = this.#parts.health.hedgeAfterMs(region);
    return [
      { kind: "ask", region, api },
      { kind: "wake", region, afterMs },
    ];
  }

  #giveUp(request: RegionRequest, now: Now): ResolutionEffect[] {
    if (!request.giveUp()) return [];
    // An agent that answers with an error is alive, and does not cost callers a timeout.
    if (request.isSilent) this.#parts.health.onFailure(request.ask.region, now.monotonicMs, request.ask.generation);
    else this.#parts.health.onAnswer(request.ask.region, undefined);
    return this.#advance(now);
  }

  /** When every request has ended, starts the fallback or finishes. */
  #advance(now: Now): ResolutionEffect[] {
    const answers = [...this.#requests.values()].map(({ answer }) => answer);
    if (answers.includes(undefined)) return [];
    const isHere = answers.some((answer) => answer?.outcome === "here");
    if (!isHere && !this.#isFallback && this.#plan.fallback.length > 0) {
      this.#isFallback = true;
      return [...this.#open(this.#plan.fallback, now), ...this.#advance(now)];
    }
    this.#isDone = true;
    const given = answers.flatMap((answer) => (answer === undefined ? [] : this.#withLast(answer, now)));
    const placement = mergeAnswers(this.#plan, given, now);
    return [{ kind: "done", placement, corrections: correctionsOf(this.#plan, given) }];
  }
}

function isBehind(answer: GivenAnswer): boolean {
  return answer.outcome === "here" && answer.isBehind === true;
}
