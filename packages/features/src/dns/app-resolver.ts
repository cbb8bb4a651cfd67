/**
 * Finds the machines of the app that a DNS name refers to. The data comes from the view, the agent's cache, which has a
 * snapshot of each subscribed app. One `AppResolver` serves one DNS name, but may try several apps: `web.fra` can mean
 * the app `web.fra`, or the app `web` in fra.
 */
import { appNameProblem } from "@patina/base";
import type { EndpointRules } from "@patina/endpoints";
import { type CallerList, callerList } from "@patina/placement";
import type { AppSnapshot, DetailLevel, View } from "@patina/view";
import { findAppIgnoringCase } from "./app-spelling.js";
import { machinesByRegion, regionFilter, type RegionPlace, type Scope } from "./name-scopes.js";

export type AppMeaning =
  /** `places` lists the machines by region. If it is empty, the name exists but has no records. */
  | { readonly kind: "exists"; readonly places: readonly RegionPlace[] }
  | { readonly kind: "absent" }
  /** A region that might have the app is unreachable. */
  | { readonly kind: "unknown" }
  /** The app's data has not arrived yet. Resolve the name again once the view has the data that `need` names. */
  | { readonly kind: "pending"; readonly app: string; readonly need: DetailLevel };

/** A name that is not an app, but has an app below it, such as `shop` above the app `api.shop`. */
export interface ParentName {
  readonly kind: "parent";
}

export class AppResolver {
  readonly view: View;
  /** Undefined on a global index server, which is in no region. */
  readonly ownRegion: string | undefined;
  /** The snapshots that `resolve` has read. If any of them changes, the DNS name must be resolved again. */
  readonly consulted: AppSnapshot[] = [];
  /** Whether a different capitalisation of the name might refer to a different app. */
  dependsOnCase = false;
  readonly #rules: EndpointRules;

  constructor(view: View, rules: EndpointRules, ownRegion: string | undefined) {
    this.view = view;
    this.#rules = rules;
    this.ownRegion = ownRegion;
  }

  isRegion(name: string): boolean {
    return name === this.ownRegion || this.view.regions.has(name);
  }

  /** Looks up the app `name` in the regions that `scope` selects, such as `{ region: "iad" }` or "everywhere". */
  resolve(name: string, scope: Scope, tags: readonly string[] = []): AppMeaning | ParentName {
    const lowerName = name.toLowerCase();
    if (appNameProblem(lowerName) !== undefined) return { kind: "absent" };

    const need = this.#dataToSubscribeTo(scope, tags);
    const found = findAppIgnoringCase(this.view, name, need);
    // DNS ignores case, so `shop` may mean the app `Shop`. Wait until the view knows which spelling exists.
    if (found === undefined) return { kind: "pending", app: lowerName, need };
    // The result depends on two snapshots: `Shop`'s snapshot has the machines, and `shop`'s lists the spellings.
    const { app, snapshot, lowerCaseSnapshot } = found;
    this.consulted.push(...new Set([lowerCaseSnapshot, snapshot]));
    if (found.dependsOnCase) this.dependsOnCase = true;

    const endpointList = this.#listEndpoints(snapshot, scope, tags);
    const places = machinesByRegion(endpointList, scope);
    // The app is identified, but other regions' machines may still be on their way.
    if (snapshot.isPending && !this.#canAnswerLocally(places, scope, tags)) return { kind: "pending", app, need };
    return places.length > 0 ? { kind: "exists", places } : explainEmptyList(endpointList, lowerCaseSnapshot);
  }

  /**
   * Returns how much of the app the view must subscribe to. From cheapest to costliest, the choices are "own" (this
   * region's endpoints), "endpoints" (all regions' endpoints) and "rows" (all regions' whole rows).
   */
  #dataToSubscribeTo(scope: Scope, tags: readonly string[]): DetailLevel {
    // This is "endpoints", unless the configured rules read further columns.
    const usualNeed = this.view.needFor(this.#rules);
    const isOwnRegion = typeof scope === "object" && scope.region === this.ownRegion;
    const needsOnlyLocalEndpoints = isOwnRegion && tags.length === 0 && usualNeed === "endpoints";
    return needsOnlyLocalEndpoints ? "own" : usualNeed;
  }

  #listEndpoints(snapshot: AppSnapshot, scope: Scope, tags: readonly string[]): CallerList {
    const viewpoint = { rules: this.#rules, ownRegion: this.ownRegion, places: this.view.regions };
    return callerList(snapshot, { tags, regions: regionFilter(scope) }, viewpoint);
  }

  /**
   * Whether the machines in the agent's own region are enough for an answer. No other region can be nearer, so the
   * query then need not wait for other regions.
   */
  #canAnswerLocally([first]: readonly RegionPlace[], scope: Scope, tags: readonly string[]): boolean {
    if (scope === "everywhere" || first === undefined) return false;
    // With tags, a local machine must also be healthy. Otherwise another region may have a better match.
    return first.region === this.ownRegion && (first.isPassing || tags.length === 0);
  }
}

/** Returns the result for a name for which no machines were found. */
function explainEmptyList(endpointList: CallerList, snapshot: AppSnapshot): AppMeaning | ParentName {
  const { isTold: haveAllRegionsReported, regions: regionsWithApp } = endpointList;
  if (!haveAllRegionsReported) return { kind: "unknown" }; // DNS cannot mark a response as incomplete.
  if (regionsWithApp.length > 0) return { kind: "exists", places: [] };
  const isParentOfAnotherApp = snapshot.names?.isAbove === true;
  return isParentOfAnotherApp ? { kind: "parent" } : { kind: "absent" };
}
