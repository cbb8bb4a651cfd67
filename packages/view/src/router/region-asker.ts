/**
 * Gets each region's answer when a client asks a router where an app runs (`/placement`). If `shop` runs in iad and
 * fra, and fra is down, the client should get iad's machines without waiting for fra to time out.
 *
 * The router has a connection (link) to each region, which caches that region's machines of each app (its `part`).
 */
import type { Ask, Plan, RegionAnswer, RouterConfig } from "@patina/placement";
import type { Clock } from "../clock.js";
import type { AskResult } from "../link/round.js";
import { agesOf, answerOf, partFor, unreachable, whyReplaced } from "../sources/region-answers.js";
import type { RegionPart } from "../wire/messages.js";
import type { RegionLinks } from "./region-links.js";

export interface RegionAskerOptions {
  readonly clock: Clock;
  readonly config: RouterConfig;
  readonly links: RegionLinks;
  readonly onAsked?: (outcome: string, tookMs: number) => void;
}

/**
 * A large app does not fit into a response, and is sent separately. The request is repeated until the app has arrived,
 * for at most this long.
 */
const UNSENT_WAIT_MS = 1500;
const UNSENT_AGAIN_MS = 50;

export class RegionAsker {
  readonly #options: RegionAskerOptions;

  constructor(options: RegionAskerOptions) {
    this.#options = options;
  }

  /**
   * Calls `done` with one answer for each region in `asks`. `plan` has the client's request, such as the app's name.
   * `progress` says whether an earlier call for the same lookup has already found the app in another region.
   */
  askAll(
    plan: Plan,
    asks: readonly Ask[],
    progress: "found" | "not-found",
    done: (answers: readonly RegionAnswer[]) => void,
  ): void {
    const { clock, links } = this.#options;
    const answers: RegionAnswer[] = [];
    const onAnswer = (answer: RegionAnswer): void => {
      answers.push(answer);
      if (answers.length === asks.length) done(answers);
    };
    if (asks.length === 0) return done(answers);
    const canOtherRegionAnswer = progress === "found" || asks.some(({ region }) => !links.to(region).isSilent);
    for (const ask of asks) {
      const answer = this.#cachedOrSkippedAnswer(plan, ask, canOtherRegionAnswer);
      if (answer === undefined) this.#sendRequest(plan, ask, onAnswer, clock.monotonicMs());
      else onAnswer(answer);
    }
  }

  /** Answers from the cache, or skips a region that is timing out. Returns undefined if the region must be asked. */
  #cachedOrSkippedAnswer(plan: Plan, ask: Ask, canOtherRegionAnswer: boolean): RegionAnswer | undefined {
    const { keptMaxMs: cacheAgeMaxMs } = plan;
    const mayUseCache = cacheAgeMaxMs > 0;
    const cached = mayUseCache ? this.cachedAnswer(plan, ask) : undefined;
    if (cached !== undefined) return cached;
    const { isSilent: isTimingOut, failure = "" } = this.#options.links.to(ask.region);
    if (!isTimingOut) return undefined;
    // Asking would take the whole deadline. Skip the region if the client gets something anyway: either another
    // region's answer, or this region's last known machines.
    const skipped = this.#unreachableAnswer(plan, ask, `not asked: ${failure}`);
    if (canOtherRegionAnswer) return skipped;
    const hasLastKnown = skipped.outcome === "unreachable" && skipped.last !== undefined;
    return mayUseCache && hasLastKnown ? skipped : undefined;
  }

  /** The region's cached state, if it has whole rows, is still being updated, and is recent enough for the plan. */
  cachedAnswer({ app, keptMaxMs: cacheAgeMaxMs }: Plan, { region, generation }: Ask): RegionAnswer | undefined {
    const link = this.#options.links.to(region);
    const cache = link.mirror;
    const entry = cache.get(app);
    const nowMs = this.#options.clock.monotonicMs();
    if (entry?.part === undefined) return undefined;
    const lacksColumns = entry.part.short === true;
    const predatesRestore = entry.part.generation < generation; // Each restore raises the region's generation.
    if (lacksColumns || predatesRestore) return undefined;
    const isStillUpdated = link.whyStale(entry, nowMs) === undefined;
    if (!isStillUpdated) return undefined;
    const ageMs = cache.ageMs(entry, nowMs);
    return ageMs <= cacheAgeMaxMs ? answerOf(region, entry.part, agesOf(link, entry, nowMs, ageMs)) : undefined;
  }

  #sendRequest(plan: Plan, ask: Ask, onAnswer: (answer: RegionAnswer) => void, beganMs: number): void {
    const { clock, links, onAsked } = this.#options;
    const onResult = (result: AskResult<RegionPart>): void => {
      // `result.api` is the agent that responded. If none did, the result has only a `failure`.
      const response = result.api === undefined ? undefined : result;
      const awaitsLargeApp = response?.isUnsent === true && clock.monotonicMs() - beganMs < UNSENT_WAIT_MS;
      // Ask again shortly, unless the router has dropped the region and its link meanwhile.
      if (awaitsLargeApp && links.find(ask.region) !== undefined) {
        clock.after(UNSENT_AGAIN_MS, () => this.#sendRequest(plan, ask, onAnswer, beganMs));
        return;
      }
      const nowMs = clock.monotonicMs();
      const answer = this.#answerFromResponse(plan, ask, result, nowMs);
      onAsked?.(response?.reply?.part === undefined ? "failed" : answer.outcome, nowMs - beganMs);
      onAnswer(answer);
    };
    // To read its own write, a client names the agent that made it (`origin`) and its sequence number (`version`).
    const awaitedWrite = plan.wait && `${plan.wait.origin}:${plan.wait.version}`;
    links.to(ask.region).ask(plan.app, onResult, awaitedWrite);
  }

  /** Converts the outcome of a request. Anything but a valid state of the app makes the region count as unreachable. */
  #answerFromResponse(plan: Plan, ask: Ask, result: AskResult<RegionPart>, nowMs: number): RegionAnswer {
    if (result.api === undefined) return this.#unreachableAnswer(plan, ask, result.failure);
    const { reply, isUnsent, waited: ownsAwaitedWrite, staleMs: replicaLagMs, arrivedMs = nowMs } = result;
    if (reply?.part === undefined) {
      const whyNoState = isUnsent ? "its machines are still on their way" : "its agent sent no state";
      return this.#unreachableAnswer(plan, ask, reply?.failure ?? whyNoState);
    }
    // A state from before the region's last restore does not count as an answer.
    const replacedReason = whyReplaced(ask, reply.part);
    if (replacedReason !== undefined) return this.#unreachableAnswer(plan, ask, replacedReason);
    const ages = {
      linkMs: 0, // This router's lag behind the agent, which has just responded.
      heldMs: nowMs - arrivedMs, // How long the state has been in this router's cache.
      staleMs: replicaLagMs, // The agent's lag behind the rest of its region.
    };
    // The client expects whole rows, so `partFor` flags the state if its rows are incomplete.
    return answerOf(ask.region, partFor("rows", reply.part), ages, ownsAwaitedWrite);
  }

  /** Includes the region's last known machines, unless they are older than `silentKeepMs`. */
  #unreachableAnswer({ app }: Plan, ask: Ask, reason: string): RegionAnswer {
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
