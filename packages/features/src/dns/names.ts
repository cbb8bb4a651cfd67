/**
 * Works out which machines a DNS name stands for. A name can be in the agent's own domain, as in `web.iad.internal`, or
 * in Consul's, as in `web.service.consul`. Each domain has its own naming scheme, and this file chooses between them.
 */
import type { EndpointRules } from "@patina/endpoints";
import type { AppSnapshot, View } from "@patina/view";
import { resolveInAgentDomain } from "./agent-domain.js";
import { type AppMeaning, AppResolver, type ParentName } from "./app-resolver.js";
import { resolveInConsulDomain, UNSUPPORTED } from "./consul-domain.js";

/**
 * A name's labels in front of each domain, as spelt in the query. A field is undefined if the name is outside that
 * domain. If the agent's own domain is `internal`, `web.iad.internal` gives
 * `{ own: ["web", "iad"], consul: undefined }`.
 */
export interface Labels {
  readonly own: readonly string[] | undefined;
  readonly consul: readonly string[] | undefined;
}

/**
 * What a name resolves to. Its app `exists`, is `absent`, is `unknown` because a region is unreachable, or is `pending`
 * until data arrives. A name that only Consul can resolve is `unsupported`.
 */
export type Meaning = AppMeaning | typeof UNSUPPORTED;

export interface NameOptions {
  /** The agent's cache of the apps to which it subscribes. */
  readonly view: View;
  readonly rules: EndpointRules;
  /** Undefined on a router (a global index server), which is in no region. */
  readonly ownRegion: string | undefined;
}

/** Resolves one name, and records what the result depends on. The constructor throws `too-many` if the view is full. */
export class NameResolution {
  readonly meaning: Meaning;
  /** The app snapshots that were read. The meaning is valid until a snapshot or the set of regions changes. */
  readonly dependencies: AppSnapshot[];
  /** Whether a different capitalisation of the name might refer to a different app. */
  readonly dependsOnCase: boolean;

  constructor(labels: Labels, { view, rules, ownRegion }: NameOptions) {
    const apps = new AppResolver(view, rules, ownRegion);
    const result = resolveName(labels, apps);
    // A parent name, such as `iad` above `web.iad`, exists without records. If `iad` got NXDOMAIN, resolvers would
    // conclude that `web.iad` does not exist either (RFC 8020).
    this.meaning = result.kind === "parent" ? { kind: "exists", places: [] } : result;
    this.dependencies = apps.consulted;
    this.dependsOnCase = apps.dependsOnCase;
  }
}

function resolveName({ own, consul }: Labels, apps: AppResolver): Meaning | ParentName {
  if (own === undefined) return consul === undefined ? UNSUPPORTED : resolveInConsulDomain(consul, apps);
  const agentResult = resolveInAgentDomain(own, apps);
  if (consul === undefined) return agentResult;

  // The name is in both domains, because the agent's domain is under `consul`, such as `service.consul`. The agent's
  // scheme has priority, and Consul's scheme is the fallback.
  if (!hasFoundNothing(agentResult, apps.consulted)) return agentResult;
  const consulResult = resolveInConsulDomain(consul, apps);
  return consulResult.kind === "absent" || consulResult.kind === "unsupported" ? agentResult : consulResult;
}

function hasFoundNothing({ kind }: AppMeaning | ParentName, consulted: readonly AppSnapshot[]): boolean {
  if (kind === "absent") return true;
  // Consul's scheme reads `primary.db` as the app `db` with the tag `primary`. The agent's scheme looks for an app
  // `primary.db`, and reports `unknown` while a region is unreachable. Unless that app is known to run somewhere, treat
  // it as not found, so that Consul's scheme keeps working during the outage.
  return kind === "unknown" && !consulted.some(runsAnywhere);
}

function runsAnywhere({ placement }: AppSnapshot): boolean {
  return placement.regions.length > 0;
}
