/**
 * Finds the machines of the app that a DNS name refers to, in the view, which is the agent's cache of subscribed apps.
 * One resolver serves one DNS name, which may be tried as several apps. It records the data that it has consulted, so
 * that the name can be resolved again when that data changes.
 */
import { appNameProblem } from "@patina/base";
import type { EndpointRules } from "@patina/endpoints";
import { type CallerList, callerList } from "@patina/placement";
import type { AppSnapshot, Need, View } from "@patina/view";
import { findAppIgnoringCase } from "./app-spelling.js";
import { machinesByRegion, regionFilter, type RegionPlace, type Scope } from "./name-scopes.js";

export type AppMeaning =
  /** `places` lists the machines by region. If it is empty, the name exists but has no records. */
  | { readonly kind: "exists"; readonly places: readonly RegionPlace[] }
  | { readonly kind: "absent" }
  /** A region that might have the app is unreachable. */
  | { readonly kind: "unknown" }
  /** The app's data has not arrived yet. Resolve the name again once the view has it. */
  | { readonly kind: "pending"; readonly app: string; readonly need: Need };

/** A name that is no app, but has other names below it, such as `shop` above the app `api.shop`. */
export interface ParentName {
  readonly kind: "parent";
}

export class AppResolver {
  readonly view: View;
  /** Undefined on a global index server, which is in no region. */
  readonly ownRegion: string | undefined;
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

  /** `scope` selects the regions: either one, as in `{ region: "iad" }`, or by a keyword such as "everywhere". */
  resolve(name: string, scope: Scope, tags: readonly string[] = []): AppMeaning | ParentName {
    const lowerName = name.toLowerCase();
    if (appNameProblem(lowerName) !== undefined) return { kind: "absent" };

    const need = this.#dataToSubscribeTo(scope, tags);
    const found = findAppIgnoringCase(this.view, name, need);
    // DNS ignores case, so `shop` may mean the app `Shop`. Wait until the view knows which spelling exists.
    if (found === undefined) return { kind: "pending", app: lowerName, need };
    // The snapshot of `Shop` has the machines, and that of `shop` lists the spellings. The result depends on both.
    const { app, snapshot, lowerCaseSnapshot } = found;
    this.consulted.push(...new Set([lowerCaseSnapshot, snapshot]));
    if (found.dependsOnCase) this.dependsOnCase = true;

    const endpointList = this.#listEndpoints(snapshot, scope, tags);
    const places = machinesByRegion(endpointList, scope);
    // The app is identified, but other regions' machines may still be on their way.
    if (snapshot.isPending && !this.#canAnswerLocally(places, scope, tags)) return { kind: "pending", app, need };
    return places.length > 0 ? { kind: "exists", places } : explainEmptyList(endpointList, lowerCaseSnapshot);
  }

  /** From cheapest to costliest: the `own` region's endpoints, all regions' `endpoints`, or their whole `rows`. */
  #dataToSubscribeTo(scope: Scope, tags: readonly string[]): Need {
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

  /** No region is nearer than the agent's own, so if it has machines, there is no need to wait for the others. */
  #canAnswerLocally([first]: readonly RegionPlace[], scope: Scope, tags: readonly string[]): boolean {
    if (scope === "everywhere" || first === undefined) return false;
    // With tags, an unhealthy local machine is not enough, because another region may have a healthy one.
    return first.region === this.ownRegion && (first.isPassing || tags.length === 0);
  }
}

function explainEmptyList(endpointList: CallerList, snapshot: AppSnapshot): AppMeaning | ParentName {
  const { isTold: haveAllRegionsReported, regions: regionsWithApp } = endpointList;
  if (!haveAllRegionsReported) return { kind: "unknown" }; // DNS cannot mark a response as incomplete.
  if (regionsWithApp.length > 0) return { kind: "exists", places: [] };
  const isParentOfAnotherApp = snapshot.names?.isAbove === true;
  return isParentOfAnotherApp ? { kind: "parent" } : { kind: "absent" };
}
