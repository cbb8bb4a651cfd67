/**
 * Works out which health checks the registrar must run for a listing, which is the current list of services from one
 * source, such as Docker. Each check gets a key, by which it is recognised in the next listing and after a restart.
 */
import type { Check } from "@patina/consul-protocol";
import type { Listing, SourceName } from "../listing.ts";
import type { CheckTarget } from "./running-check.ts";

export interface WantedCheck extends CheckTarget {
  readonly serviceId: string;
  /**
   * Whether the check is defined outside any service. It can then apply to a service of another source, or to the whole
   * worker.
   */
  readonly isSeparate: boolean;
}

/** Returns the checks of the started services, and the checks defined outside any service, by `checkKey`. */
export function wantedChecks(source: SourceName, { services, checks = [] }: Listing): Map<string, WantedCheck> {
  const startedServices = services.filter(({ state = "started" }) => state === "started");
  const inServices = startedServices.flatMap(({ id, host, port, run, isPublished = false, checks: serviceChecks }) =>
    serviceChecks.map((check) => ({
      serviceId: id,
      isSeparate: false,
      check,
      address: { host, port },
      run,
      isPublished,
      // If neither the service nor the check names a host, any of the worker's addresses may be probed.
      isImplied: host === "" && !hasUserChosenHost(check, source),
    })),
  );
  const separate = checks.map(({ serviceId, check }) => ({
    serviceId,
    isSeparate: true,
    check,
    address: { host: "", port: undefined },
    isImplied: false,
  }));
  return new Map([...inServices, ...separate].map((it) => [checkKey(source, it), it]));
}

/** Whether the user has written a host into the check, as in `http://10.0.0.7/health`, but not in `/health`. */
function hasUserChosenHost({ target }: Check, source: SourceName): boolean {
  // Container labels cannot name a host. If such a check has a full URL, the registrar has filled in the host itself.
  if (source === "docker") return false;
  return target !== "" && !target.startsWith("/");
}

/** Returns a key such as `["file","web","service:web"]`. */
export function checkKey(source: SourceName, { serviceId, check }: WantedCheck): string {
  return JSON.stringify([source, serviceId, check.id]);
}

export function isKeyOfSource(key: string, source: SourceName): boolean {
  return key.startsWith(`["${source}"`);
}
