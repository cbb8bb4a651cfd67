/**
 * Collects what each region has told a router about one app, while the router builds its cached result for that app
 * (the snapshot). Nothing is requested here: the connection (link) to each region caches the app's state (`part`) in
 * its `mirror`. If `shop` runs in iad and fra, `add` is called for both, and finds each to be one of these:
 *
 * - Awaited: its state was requested less than `firstReplyMs` ago, and has not arrived.
 * - Live: it is sending its changes, and the cached state is its answer.
 * - Unreachable: its answer has the reason, and its last known machines for up to `silentKeepMs`.
 */
import type { Ask, Plan, RegionAnswer, RouterConfig } from "@patina/placement";
import type { Composed, Need } from "../app-snapshot.js";
import type { Clock } from "../clock.js";
import type { ViewConfig } from "../config.js";
import type { MirrorEntry } from "../link/mirror.js";
import { regionAgeOf } from "../sources/ages.js";
import {
  agesOf,
  answerOf,
  keptUntilMs,
  NOT_AWAITED,
  partFor,
  type RegionLink,
  rowsAwaitedUntilMs,
  unreachable,
  whyReplaced,
} from "../sources/region-answers.js";
import type { RegionPart } from "../wire/messages.js";

export interface CollectOptions {
  readonly clock: Clock;
  readonly config: RouterConfig;
  readonly viewConfig: ViewConfig;
}

type CacheEntry = Readonly<MirrorEntry<RegionPart>>;

const AWAITED = "its first answer is on its way";

export class CollectedRegions {
  /** For each live or unreachable region: its machines, that it lacks the app, or why it cannot be reached. */
  readonly answers: RegionAnswer[] = [];
  readonly awaited = new Set<string>();
  /** For each live region, a function that computes the age of its data. */
  readonly liveAges: Composed["ageMs"][] = [];
  /** When the snapshot has to be rebuilt even if nothing changes. */
  expiresAtMs = Infinity;
  readonly #app: string;
  /** Whether the caller needs the machines' whole rows, or only the columns for endpoint lists. */
  readonly #need: Need;
  readonly #options: CollectOptions;

  constructor(app: string, need: Need, options: CollectOptions) {
    this.#app = app;
    this.#need = need;
    this.#options = options;
  }

  /** `ask` names the region, and its generation: a number that increases when it is restored from a backup. */
  add(ask: Ask, link: RegionLink): void {
    const { clock } = this.#options;
    const entry = link.mirror.get(this.#app);
    const nowMs = clock.monotonicMs();
    if (entry === undefined) return; // The link is not subscribed to the app.
    // The state is stale if its changes have stopped arriving, or if it predates the region's last restore.
    const { part: appState } = entry;
    const staleReason = link.whyStale(entry, nowMs) ?? whyReplaced(ask, appState);

    const waitUntilMs = this.#waitUntilMs(link, entry, staleReason);
    if (nowMs < waitUntilMs) {
      this.awaited.add(ask.region);
      return this.expireBy(waitUntilMs);
    }

    if (staleReason === undefined && appState !== undefined) {
      this.#addLive(ask.region, link, entry, appState, nowMs);
    } else {
      this.#addUnreachable(ask, link, staleReason ?? "no answer", nowMs);
    }
  }

  #addLive(region: string, link: RegionLink, entry: CacheEntry, appState: RegionPart, nowMs: number): void {
    const agentDelays = agesOf(link, entry, nowMs); // How far the responding agent is behind its own region.
    const stateForCaller = partFor(this.#need, appState); // Flags incomplete rows if the caller needs whole ones.
    const machinesWithAge = answerOf(region, stateForCaller, agentDelays);
    this.answers.push(machinesWithAge);
    // How far this router is behind that agent keeps changing, so it is computed whenever the snapshot's age is read.
    const computeAge = regionAgeOf(link.mirror, entry, region);
    this.liveAges.push(computeAge);
  }

  #addUnreachable(ask: Ask, link: RegionLink, reason: string, nowMs: number): void {
    const { config } = this.#options;
    const retention = { app: this.#app, need: this.#need, nowMs, keepMs: config.silentKeepMs };
    const answer = unreachable(ask, reason, link, retention);
    this.answers.push(answer);
    const lastKnownMachines = answer.outcome === "unreachable" ? answer.last : undefined;
    if (lastKnownMachines === undefined) return;
    const machinesExpireAtMs = keptUntilMs(ask, link, retention) + 1;
    this.expireBy(machinesExpireAtMs);
  }

  /** Until when the region counts as awaited. `NOT_AWAITED` is a time that has always passed. */
  #waitUntilMs(link: RegionLink, entry: CacheEntry, staleReason: string | undefined): number {
    const { firstReplyMs } = this.#options.viewConfig;
    // Until the app's initial state arrives, `atMs` is when it was requested.
    if (link.isAwaited(entry)) return entry.atMs + firstReplyMs;
    // A live region may have sent only some columns so far. A caller that needs whole rows waits for the rest.
    if (this.#need === "rows" && staleReason === undefined) return rowsAwaitedUntilMs(entry, firstReplyMs);
    return NOT_AWAITED;
  }

  expireBy(atMs: number): void {
    this.expiresAtMs = Math.min(this.expiresAtMs, atMs);
  }

  /**
   * A lookup's plan lists the regions to ask, and fallback regions in case those have no healthy machine. This takes
   * the awaited regions out of both lists, and reports them as missing.
   */
  withoutAwaited(plan: Plan): Plan {
    const isSettled = ({ region }: Ask): boolean => !this.awaited.has(region);
    const missing = [...plan.missing];
    for (const region of this.awaited) missing.push({ region, reason: AWAITED });
    return { ...plan, asks: plan.asks.filter(isSettled), fallback: plan.fallback.filter(isSettled), missing };
  }
}
