/**
 * Gets each region's answer when a client asks a router where an app runs (`/placement`). For each region, it takes the
 * first of these options that applies:
 *
 * 1. If the client accepts cached data, use the app's state (`part`) that the connection (link) to the region holds.
 * 2. Skip a region that is timing out, unless the client would then get nothing. If fra is down, the client gets iad's
 *    machines without waiting for fra.
 * 3. Send the region a request.
 */
import type { Plan, PlannedRequest, RegionAnswer, RouterConfig } from "@patina/placement";
import {
  type AskResult,
  type Clock,
  delaysOf,
  flagIncompleteRows,
  liveAnswer,
  type RegionPart,
  unreachableAnswer,
  whyOutdatedByRestore,
} from "@patina/view";
import type { RegionLinks } from "./region-links.js";

export interface RegionAskerOptions {
  readonly clock: Clock;
  readonly config: RouterConfig;
  readonly links: RegionLinks;
  readonly onAsked?: (outcome: string, tookMs: number) => void;
}

/**
 * How long to keep repeating a request for a large app. Such an app does not fit into a response, and is sent
 * separately. Until it has arrived, each response says `isUnsent`.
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
    asks: readonly PlannedRequest[],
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
    const canOtherRegionAnswer =
      progress === "found" || asks.some(({ region }) => !links.getOrOpen(region).isTimingOut);
    for (const ask of asks) {
      const answer = this.#cachedOrSkippedAnswer(plan, ask, canOtherRegionAnswer);
      if (answer === undefined) this.#sendRequest(plan, ask, onAnswer, clock.monotonicMs());
      else onAnswer(answer);
    }
  }

  /** Returns the answer for option 1 or 2, or undefined if the region must be asked. */
  #cachedOrSkippedAnswer(plan: Plan, ask: PlannedRequest, canOtherRegionAnswer: boolean): RegionAnswer | undefined {
    const { keptMaxMs: cacheAgeMaxMs } = plan;
    const mayUseCache = cacheAgeMaxMs > 0;
    const cached = mayUseCache ? this.cachedAnswer(plan, ask) : undefined;
    if (cached !== undefined) return cached;
    const { isTimingOut, failure = "" } = this.#options.links.getOrOpen(ask.region);
    if (!isTimingOut) return undefined;
    // A request would probably time out too. Skip the region if the client still gets something useful: another
    // region's answer, or this region's last known machines, provided that the client accepts cached data.
    const skipped = this.#unreachableAnswer(plan, ask, `not asked: ${failure}`);
    if (canOtherRegionAnswer) return skipped;
    const hasLastKnown = skipped.outcome === "unreachable" && skipped.last !== undefined;
    return mayUseCache && hasLastKnown ? skipped : undefined;
  }

  /** Returns an answer from the cache, if the cached state has whole rows, is still updated, and is recent enough. */
  cachedAnswer(
    { app, keptMaxMs: cacheAgeMaxMs }: Plan,
    { region, generation }: PlannedRequest,
  ): RegionAnswer | undefined {
    const link = this.#options.links.getOrOpen(region);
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
    return ageMs <= cacheAgeMaxMs ? liveAnswer(region, entry.part, delaysOf(link, entry, nowMs, ageMs)) : undefined;
  }

  #sendRequest(plan: Plan, ask: PlannedRequest, onAnswer: (answer: RegionAnswer) => void, beganMs: number): void {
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
    // A client can ask the region to wait for a write, identified by its agent (`origin`) and number (`version`).
    const awaitedWrite = plan.wait && `${plan.wait.origin}:${plan.wait.version}`;
    links.getOrOpen(ask.region).fetchOrPing(plan.app, onResult, awaitedWrite);
  }

  /** Converts a request's result to the region's answer. Without a valid app state, the answer is `unreachable`. */
  #answerFromResponse(plan: Plan, ask: PlannedRequest, result: AskResult<RegionPart>, nowMs: number): RegionAnswer {
    if (result.api === undefined) return this.#unreachableAnswer(plan, ask, result.failure);
    const { reply, isUnsent, waited: ownsAwaitedWrite, staleMs: replicaLagMs, arrivedMs = nowMs } = result;
    if (reply?.part === undefined) {
      const whyNoState = isUnsent ? "its machines are still on their way" : "its agent sent no state";
      return this.#unreachableAnswer(plan, ask, reply?.failure ?? whyNoState);
    }
    const whyOutdated = whyOutdatedByRestore(ask, reply.part);
    if (whyOutdated !== undefined) return this.#unreachableAnswer(plan, ask, whyOutdated);
    const ages = {
      linkMs: 0, // The agent has just responded, so this router does not lag behind it.
      heldMs: nowMs - arrivedMs, // How long the state has been in this router's cache.
      staleMs: replicaLagMs, // The agent's lag behind the rest of its region.
    };
    // "rows" means that the client expects all columns. `ownsAwaitedWrite` is true if the write that the client waits
    // for was made in this region, and the agent has waited for it.
    return liveAnswer(ask.region, flagIncompleteRows("rows", reply.part), ages, ownsAwaitedWrite);
  }

  /**
   * Returns an `unreachable` answer, with the region's last known machines unless they are older than `silentKeepMs`.
   */
  #unreachableAnswer({ app }: Plan, ask: PlannedRequest, reason: string): RegionAnswer {
    const { clock, config, links } = this.#options;
    const link = links.find(ask.region);
    if (link === undefined) return { region: ask.region, outcome: "unreachable", reason };
    return unreachableAnswer(ask, reason, link, {
      app,
      need: "rows",
      nowMs: clock.monotonicMs(),
      keepMs: config.silentKeepMs,
    });
  }
}
