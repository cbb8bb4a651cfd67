/**
 * Computes what a drain would do to one app, given the app's current endpoints. A drain takes a worker's or a region's
 * machines out of all endpoint lists. The app is "stranded" if that would leave it without a healthy endpoint.
 *
 * Consul DNS names return only machines in the client's region, so they are checked separately. For example, if `web`
 * runs in `iad` and `fra`, draining `iad` does not strand it, but `web.service.consul` stops resolving in `iad`.
 */
import { CONSUL_DOMAIN, type Endpoint } from "@patina/endpoints";

/** The worker to drain, or the whole region if `worker` is absent. */
export interface DrainTarget {
  readonly region: string;
  readonly worker?: string;
}

export interface AppEffect {
  readonly isStranded: boolean;
  /** The Consul DNS names that would stop resolving. */
  readonly names: string[];
}

/** The app names and tags that can appear in a Consul DNS name. */
const VALID_IN_CONSUL_NAME = { app: /^[\w-]+$/, tag: /^[\w.-]+$/ };

export function effectOnApp(
  app: string,
  endpoints: readonly Endpoint[],
  ...drained: readonly DrainTarget[]
): AppEffect {
  const isDrained = (endpoint: Endpoint): boolean => drained.some((target) => covers(target, endpoint));
  const leaving = endpoints.filter(isDrained);
  // Only healthy endpoints count. The list can also have machines of an unreachable worker or region, which may be
  // dead.
  const staying = endpoints.filter((it) => !isDrained(it) && it.health === "passing");

  const lostNames = new Set<string>();
  for (const region of new Set(drained.map((target) => target.region))) {
    const stayingNames = consulNames(app, staying, region);
    for (const name of consulNames(app, leaving, region)) if (!stayingNames.has(name)) lostNames.add(name);
  }
  // If the app's own name is lost, so are all its tagged names, which are then not worth listing.
  const namesToList = lostNames.has(app) ? [app] : [...lostNames];
  return {
    isStranded: leaving.length > 0 && staying.length === 0,
    names: namesToList.map((name) => `${name}.service.${CONSUL_DOMAIN}`),
  };
}

function covers({ region, worker }: DrainTarget, endpoint: Endpoint): boolean {
  if (endpoint.region !== region) return false;
  return worker === undefined || endpoint.worker === worker;
}

/** Returns the names that resolve to these endpoints in one region: `APP`, and `TAG.APP` for each tag. */
function consulNames(app: string, endpoints: readonly Endpoint[], region: string): Set<string> {
  const names = new Set<string>();
  if (!VALID_IN_CONSUL_NAME.app.test(app)) return names;
  for (const { tags = [] } of endpoints.filter((it) => it.region === region)) {
    names.add(app);
    for (const tag of tags) if (VALID_IN_CONSUL_NAME.tag.test(tag)) names.add(`${tag.toLowerCase()}.${app}`);
  }
  return names;
}
