/**
 * Works out which machines a DNS name stands for. A name can be in the agent's own domain, as in `web.iad.internal`, or
 * in Consul's, as in `web.service.consul`. Each domain has its own naming scheme, and this file chooses between them.
 * `name-publisher.ts` calls it on the main thread.
 */
import type { EndpointRules } from "@patina/endpoints";
import type { AppSnapshot, View } from "@patina/view";
import { resolveInAgentDomain } from "./agent-domain.js";
import { type AppMeaning, AppResolver, type ParentName } from "./app-resolver.js";
import { resolveInConsulDomain, UNSUPPORTED } from "./consul-domain.js";

/**
 * The labels in front of the agent's domain (`own`) and of `consul`, as spelt in the query. In the domain `internal`,
 * `web.iad.internal` gives `{ own: ["web", "iad"], consul: undefined }`.
 */
export interface Labels {
  readonly own: readonly string[] | undefined;
  readonly consul: readonly string[] | undefined;
}

/** An app `exists`, or is `absent`, `unknown` or `pending`. A name that only Consul can resolve is `unsupported`. */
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
  /** The app states that were consulted. The meaning is valid while they are current and the regions stay the same. */
  readonly dependencies: AppSnapshot[];
  /** Whether a different capitalisation of the name might refer to a different app. */
  readonly dependsOnCase: boolean;

  constructor(labels: Labels, { view, rules, ownRegion }: NameOptions) {
    const apps = new AppResolver(view, rules, ownRegion);
    const result = resolveName(labels, apps);
    // A parent name, such as `iad` above `web.iad`, exists without records. It must not be absent, because resolvers
    // apply NXDOMAIN to all names below it as well (RFC 8020).
    this.meaning = result.kind === "parent" ? { kind: "exists", places: [] } : result;
    this.dependencies = apps.consulted;
    this.dependsOnCase = apps.dependsOnCase;
  }
}

function resolveName({ own, consul }: Labels, apps: AppResolver): Meaning | ParentName {
  if (own === undefined) return consul === undefined ? UNSUPPORTED : resolveInConsulDomain(consul, apps);
  const agentResult = resolveInAgentDomain(own, apps);
  if (consul === undefined) return agentResult;

  // Both schemes apply, because the agent's domain is itself under `consul`, such as `service.consul`.
  if (!hasFoundNothing(agentResult, apps.consulted)) return agentResult;
  const consulResult = resolveInConsulDomain(consul, apps);
  return consulResult.kind === "absent" || consulResult.kind === "unsupported" ? agentResult : consulResult;
}

function hasFoundNothing({ kind }: AppMeaning | ParentName, consulted: readonly AppSnapshot[]): boolean {
  if (kind === "absent") return true;
  // While a region is unreachable, an app called `primary.db` cannot be ruled out. That must not break Consul's
  // interpretation of the same name, as the app `db` with the tag `primary`.
  return kind === "unknown" && !consulted.some(runsAnywhere);
}

function runsAnywhere({ placement }: AppSnapshot): boolean {
  return placement.regions.length > 0;
}
