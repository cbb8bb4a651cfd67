/**
 * Resolves a DNS name under `consul`, such as `primary.db.service.iad.consul`. A service is a Patina app, and a
 * datacenter is a region. A "parent" name, such as `service.consul`, has no records itself but has names below it.
 */
import { readConsulName } from "@patina/endpoints";
import type { AppMeaning, AppResolver, ParentName } from "./app-resolver.js";
import type { Scope } from "./name-scopes.js";

/** A name in a form that only Consul answers, such as a node's. */
export const UNSUPPORTED = { kind: "unsupported" } as const;

/** `labels` are those in front of `consul`. */
export function resolveInConsulDomain(
  labels: readonly string[],
  apps: AppResolver,
): AppMeaning | ParentName | typeof UNSUPPORTED {
  const name = readConsulName(labels);
  if (name === undefined) return isParentName(labels, apps) ? { kind: "parent" } : UNSUPPORTED;
  const { app, tags, scope } = name;

  // `_tcp.service` parses as an app called `_tcp`, but is also the parent of SRV names such as `_web._tcp.service`.
  const mayBeSrvParent = app.startsWith("_") && labels[0] === app;
  if (mayBeSrvParent && !apps.view.isKnown(app)) return { kind: "parent" };

  // The scope is "own" if the name has no datacenter. `places` lists the machines that were found, by region.
  const result = apps.resolve(app, scope === "own" ? ownDatacenter(apps) : scope, tags);
  // As in Consul, a service without machines does not exist.
  const hasNoMachines = result.kind === "parent" || (result.kind === "exists" && result.places.length === 0);
  return hasNoMachines ? { kind: "absent" } : result;
}

/** Recognises names such as `service.consul` or `iad.consul`, which a resolver may query before the full name. */
function isParentName(labels: readonly string[], apps: AppResolver): boolean {
  const name = labels.join(".").toLowerCase().replace(/\.dc$/, "");
  return /^(query|dc|service(\.[^.]+)?)$/.test(name) || apps.isRegion(name);
}

/** A global index server is in no region, so it uses the nearest. */
function ownDatacenter({ ownRegion }: AppResolver): Scope {
  return ownRegion === undefined ? "nearest" : { region: ownRegion };
}
