/**
 * Resolves a DNS name in the agent's own domain. An app's name may contain dots, but a region's may not.
 *
 *   <app>.<domain>            the regions that get a share of the traffic: usually the nearest where the app runs
 *   <app>.<region>.<domain>   a given region
 *   <app>.all.<domain>        every region; SRV records prefer the nearest
 */
import type { AppMeaning, AppResolver, ParentName } from "./app-resolver.js";
import type { Scope } from "./name-scopes.js";

/**
 * An app `exists`, is `absent`, is `unknown` because a region is unreachable, or is `pending` while its data loads.
 * A `parent` is no app, but has other names below it.
 */
type Result = AppMeaning | ParentName;

const REGIONS_WITH_TRAFFIC: Scope = "shared";

/** `labels` are those in front of the domain. */
export function resolveInAgentDomain(labels: readonly string[], apps: AppResolver): Result {
  if (labels.includes("")) return { kind: "absent" }; // An empty label cannot be part of an app's name.
  const scope = scopeOfLastLabel(labels, apps);
  if (scope === undefined) return resolveWholeName(labels, apps);
  return labels.length === 1 ? resolveBareRegion(labels, apps) : resolveAppAndRegion(labels, scope, apps);
}

function scopeOfLastLabel(labels: readonly string[], apps: AppResolver): Scope | undefined {
  const label = labels.at(-1)?.toLowerCase() ?? "";
  if (apps.isRegion(label)) return { region: label };
  return label === "all" ? "everywhere" : undefined;
}

function resolveWholeName(labels: readonly string[], apps: AppResolver): Result {
  return apps.resolve(labels.join("."), REGIONS_WITH_TRAFFIC);
}

/** `iad` may be an app too. A resolver may query it before `web.iad`, so it must not fail, even during an outage. */
function resolveBareRegion(labels: readonly string[], apps: AppResolver): Result {
  const asApp = resolveWholeName(labels, apps);
  return existsOrIsLoading(asApp) ? asApp : { kind: "parent" };
}

/** Tries `web.iad` first as the app `web` in `iad`, and then as an app called `web.iad`. */
function resolveAppAndRegion(labels: readonly string[], scope: Scope, apps: AppResolver): Result {
  const asAppInRegion = apps.resolve(labels.slice(0, -1).join("."), scope);
  if (existsOrIsLoading(asAppInRegion)) return asAppInRegion;

  const asWholeName = resolveWholeName(labels, apps);
  if (existsOrIsLoading(asWholeName) || asWholeName.kind === "parent") return asWholeName;

  // An agent in `iad` knows that `web` is absent there, but needs the full global index to rule out an app `web.iad`.
  if (asAppInRegion.kind === "absent" && lacksFullIndex(apps)) return { kind: "unknown" };
  return asAppInRegion;
}

function existsOrIsLoading({ kind }: Result): boolean {
  return kind === "exists" || kind === "pending";
}

function lacksFullIndex(apps: AppResolver): boolean {
  return apps.consulted.some(({ hasPartialMap }) => hasPartialMap);
}
