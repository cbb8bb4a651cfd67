/**
 * Answers `/placement` at a worker: from its own region if a machine passes there, and otherwise through a router. So programs on the same
 * host have one address. Without any router it answers from the view: its own region, and followed apps as last known.
 */
import { PatinaClient } from "@patina/api";
import { appNameProblem, asAppError } from "@patina/base";
import { API } from "@patina/contract";
import { type EndpointRules, listMachines } from "@patina/endpoints";
import { requestAny, resolveOptions, settled } from "@patina/view-io";
import {
  isWhole,
  nearestFirst,
  type PlacedRegion,
  type Known,
  type Placement,
  type Question,
  type ResolveOptions,
  withAtMost,
  withEndpoints,
} from "@patina/placement";
import { monotonicMs } from "@patina/system";
import { aged, ALL_OTHERS, placedHere, type Need, type Seen, type View, type WorkerSource } from "@patina/view";
import type { RegionParts } from "../machines/region-parts.js";

export interface PlacementRequest {
  readonly app: string;
  /** Include the machines of all regions. */
  readonly isEverywhere: boolean;
  /** The request's parameters, which are passed to the router. `near` defaults to this region. */
  readonly query: URLSearchParams;
}

const INSTANCES_MAX = 1000;
/** Longer than a router takes to ask its regions. */
const ROUTER_TIMEOUT_MS = 3000;

export interface PlacementFinderOptions {
  readonly region: string;
  readonly parts: Pick<RegionParts, "replyOf" | "hasSynced">;
  /** See `OwnRegion.staleMs`. */
  readonly staleMs: () => number;
  readonly view: View;
  readonly source: Pick<WorkerSource, "link" | "own" | "ownStanding" | "whyNoRouter">;
  /** See `OwnRegion.isWholeFleet`. */
  readonly isWholeFleet: () => boolean;
  readonly rules: EndpointRules;
  /** No router has answered. */
  readonly onFailure: () => void;
}

export class PlacementFinder {
  readonly #options: PlacementFinderOptions;

  constructor(options: PlacementFinderOptions) {
    this.#options = options;
  }

  /** This agent has all changes of its region, and the routers have not lost that. */
  get isCurrent(): boolean {
    return this.#options.parts.hasSynced() && this.#options.staleMs() === 0 && this.#standing.contact === undefined;
  }

  get #standing(): Pick<PlacedRegion, "contact" | "minority"> {
    const { source } = this.#options;
    return source.ownStanding(source.link.failure === undefined);
  }

  /** What `find` answers from this region alone, if that holds until the app or `isWholeFleet` changes, or `isCurrent` ends. */
  lastingHere(app: string): Placement | undefined {
    const { region, parts, isWholeFleet } = this.#options;
    const { part } = parts.replyOf(app);
    const here = part && placedHere(region, part, 0);
    // The notes of moves change with time.
    if (here?.ageMs !== 0 || here.moves !== undefined) return undefined;
    const own = this.#placement(app, [here], { complete: isWholeFleet(), missing: [] });
    return own.endpoints?.some(({ health }) => health === "passing") === true ? own : undefined;
  }

  async find({ app, isEverywhere, query }: PlacementRequest): Promise<Placement> {
    const { region, source, staleMs, view } = this.#options;
    const { link } = source;
    if (this.#options.isWholeFleet()) return this.#inOnlyRegion(app, optionsOf(query));
    if (staleMs() > 0 && this.#follow(app, "own")?.isPending === true) await settled(view, app, "own");
    const placed = isEverywhere ? undefined : this.#here(app);
    // A router may reach an agent of this region that has what this one lacks.
    const here = placed !== undefined && placed.ageMs > 0 && !accepts(optionsOf(query), placed) ? undefined : placed;
    // It is not complete, because the other regions have not been asked.
    const own = here && this.#placement(app, [here], { complete: false, missing: [] });
    const standing = this.#standing;
    if (standing.contact === undefined && own !== undefined && (await this.#serves(own))) return own;
    const options = optionsOf(query);
    const recalled = this.#recall(this.#follow(app), options);
    if (recalled !== undefined) return recalled;
    const answer = link.isSilent ? { reason: link.failure ?? "" } : await this.#askRouters(app, query);
    if (!("result" in answer)) return this.#lastKnown(app, options, answer.reason);
    const regions = this.#amended(answer, options, here !== undefined).map((it): PlacedRegion => {
      if (it.region !== region) return it;
      const { contact: _contact, minority: _minority, ...judgedHere } = it;
      return { ...judgedHere, ...standing };
    });
    if (regions.length === 0) return answer;
    const { endpoints: _beforeAmending, ...rest } = answer;
    return { ...rest, ...this.#placement(app, regions, answer, options) };
  }

  /** In a standalone fleet, the own region's answer is the whole answer. It names the same gaps as a router would. */
  #inOnlyRegion(app: string, options: ResolveOptions): Placement {
    const { region, source } = this.#options;
    const { here, failure } = source.own(app, "rows");
    const named = options.regions ?? [region];
    const missing = named.filter((it) => it !== region).map((it) => ({ region: it, reason: "unknown region" }));
    const regions: PlacedRegion[] = [];
    if (failure !== undefined) missing.push({ region, reason: failure });
    if (here !== undefined) {
      if (!named.includes(region))
        missing.push({ region, reason: "has the app, but is not among the regions asked for" });
      else if (accepts(options, here)) regions.push(here);
      else missing.push({ region, reason: "its machines are older than the request allows" });
    }
    // The route removes `wait` from the query once the write has arrived.
    const lacksWrite = options.wait !== undefined;
    const placement = this.#placement(
      app,
      regions,
      { complete: missing.length === 0 && !lacksWrite, missing },
      options,
    );
    return lacksWrite ? { ...placement, hasWaited: false } : placement;
  }

  /** What a stale worker has borrowed is an answer from memory, with the age of its way. */
  #here(app: string): PlacedRegion | undefined {
    const { here, liveAge } = this.#options.source.own(app, "rows");
    if (here === undefined || liveAge === undefined) return here;
    const ageMs = Math.max(here.ageMs, liveAge(monotonicMs()));
    return { ...here, ageMs, source: "kept", grade: here.grade === "live" ? "fresh" : here.grade };
  }

  /** Machines without addresses are enough for an app that has no endpoint in any region, such as the consumer of a queue. */
  async #serves({ app, regions, endpoints = [] }: Placement): Promise<boolean> {
    const { rules, view } = this.#options;
    if (endpoints.some(({ health }) => health === "passing")) return true;
    if (regions[0]?.class !== "serving" || listMachines(regions, rules).length > 0) return false;
    const seen = this.#follow(app, "endpoints") && (await settled(view, app, "endpoints"));
    return (seen?.endpoints()?.length ?? 0) === 0;
  }

  /**
   * A router's regions, with what this worker knows better: regions that the router does not reach, and its own rows, which the index
   * may not list yet.
   */
  #amended(
    { app, regions, missing }: Placement,
    options: ResolveOptions,
    prefersOwn: boolean,
  ): readonly PlacedRegion[] {
    const untold = missing
      .map(({ region }) => region)
      .filter((region) => !regions.some((it) => it.region === region && it.source !== "index"));
    const wanted = prefersOwn ? [this.#options.region, ...untold] : untold;
    if (wanted.length === 0) return regions;
    const better = this.#known(app, options, "the router does not reach it").filter(
      ({ region, source }) => wanted.includes(region) && source !== "index",
    );
    return [...better, ...regions.filter(({ region }) => !better.some((it) => it.region === region))];
  }

  /** A followed app stays known while the routers are down. A full view only costs that. */
  #follow(app: string, need: Need = "rows"): Seen | undefined {
    try {
      return appNameProblem(app) === undefined ? this.#options.view.peek(app, need) : undefined;
    } catch (thrown) {
      if (asAppError(thrown).code !== "too-many") throw thrown;
      return undefined;
    }
  }

  /** The view's answer, for a caller that accepts its age. */
  #recall(
    seen: Seen | undefined,
    { maxAgeMs = 0, requireLive, wait, regions, near }: ResolveOptions,
  ): Placement | undefined {
    if (seen?.placement.complete !== true || requireLive === true || wait !== undefined || regions !== undefined)
      return undefined;
    const ageMs = Math.max(1, seen.ageMs(monotonicMs()));
    if (ageMs > maxAgeMs) return undefined;
    const kept = seen.placement.regions.map((it): PlacedRegion =>
      (it.region === this.#options.region && this.#options.staleMs() === 0) || it.grade === "stale"
        ? aged(it, monotonicMs() - seen.madeMs)
        : { ...it, grade: "fresh", source: "kept", ageMs },
    );
    return this.#placement(seen.placement.app, kept, { complete: true, missing: [] }, { near });
  }

  #lastKnown(app: string, options: ResolveOptions, reason: string): Placement {
    const regions = this.#known(app, options, reason);
    const seen = this.#follow(app);
    const hasLastWord = seen?.hasPartialMap === false || seen?.hasLastWord;
    const missing = [{ region: ALL_OTHERS, reason }];
    return this.#placement(app, regions, { complete: false, missing, hasLastWord }, options);
  }

  /** The own region's rows, and the other regions as the view has them. */
  #known(app: string, options: ResolveOptions, reason: string): PlacedRegion[] {
    const { maxAgeMs = Infinity, requireLive, regions } = options;
    const { region: own } = this.#options;
    const [seen, nowMs] = [this.#follow(app), monotonicMs()];
    const far = (requireLive === true ? [] : (seen?.placement.regions ?? []))
      .filter(({ region }) => region !== own && regions?.includes(region) !== false)
      .map((it): PlacedRegion => {
        if (it.ageMs > 0 || seen === undefined) return aged(it, nowMs - (seen?.madeMs ?? nowMs));
        return { ...it, grade: "stale", source: "kept", ageMs: seen.ageMs(nowMs), note: reason };
      })
      .filter(({ ageMs }) => ageMs <= maxAgeMs);
    const here = regions?.includes(own) === false ? undefined : this.#here(app);
    return here === undefined || !accepts(options, here) ? far : [here, ...far];
  }

  #placement(
    app: string,
    all: readonly PlacedRegion[],
    known: Pick<Placement, "complete" | "missing"> & Pick<Known, "hasLastWord">,
    { near, regions: named }: Pick<Question, "near" | "regions"> = {},
  ): Placement {
    const { region: ownRegion, rules, view } = this.#options;
    const ordered = nearestFirst(all, near ?? ownRegion, (it) => view.regions.get(it));
    const regions = ordered.map((it) => withAtMost(it, INSTANCES_MAX, rules));
    const complete = known.complete && regions.every(isWhole);
    const result = regions.length > 0 ? "found" : complete ? "absent" : "unknown";
    const placement = { app, result, complete, regions, missing: known.missing } as const;
    const { hasLastWord } = known;
    return withEndpoints(
      { placement, hasLastWord },
      { near, regions: named },
      { rules, places: view.regions, ownRegion },
    );
  }

  async #askRouters(app: string, query: URLSearchParams): Promise<Placement | { readonly reason: string }> {
    const { region, source, onFailure } = this.#options;
    // A router always looks everywhere.
    const parameters = { near: region, ...Object.fromEntries([...query].reverse()), everywhere: undefined };
    const reasons: string[] = [];
    const ask = async (api: string, signal: AbortSignal): Promise<Placement> => {
      const router = new PatinaClient(api, { timeoutMs: ROUTER_TIMEOUT_MS });
      return router.call(API.getPlacement, { path: { app }, query: parameters, signal });
    };
    const isOfOneAgent = (thrown: unknown): boolean => {
      reasons.push(asAppError(thrown).message);
      return asAppError(thrown).code !== "bad-request"; // Another router would refuse an invalid request, too.
    };
    try {
      return await requestAny(source.link, ask, { isOfOneAgent });
    } catch (thrown) {
      if (asAppError(thrown).code === "bad-request") throw thrown;
      onFailure();
      return { reason: reasons.join("; ") || source.whyNoRouter };
    }
  }
}

function optionsOf(query: URLSearchParams): ResolveOptions {
  return resolveOptions((name) => query.get(name) ?? undefined);
}

function accepts({ requireLive, maxAgeMs = Infinity }: ResolveOptions, { ageMs }: PlacedRegion): boolean {
  return ageMs <= (requireLive === true ? 0 : maxAgeMs);
}
