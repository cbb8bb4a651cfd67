/**
 * Implements `patina consul compare`, which shows before a migration whether clients would get the same instances from
 * Patina as from Consul. It reads a Consul datacenter and a Patina region through the same Consul API routes. Services
 * that differ are read again for a while, so that mere replication lag is not reported.
 */
import { AppError } from "@patina/base";
import { parseRegistrarReport } from "@patina/endpoints";
import { persistentFindings } from "@patina/operator";
import { z } from "zod";
import { ANY_NAME, type ConsulApi, TOKEN_HINT } from "../follow/consul-api.ts";
import { Datacenter } from "./datacenter.ts";
import { type Difference, isNamedBy } from "./differences.ts";
import { compareOnce, type PatinaSide, type Round } from "./round.ts";
import { blindSpotDifferences } from "./unsupported.ts";

/** On each host, a registrar copies Consul's services to Patina. This selects the running registrars' own reports. */
const REGISTRAR_REPORTS_SQL =
  "SELECT worker, report FROM _patina_rows__patina_registrars WHERE source = 'consul' AND NOT lapsed";

/** The Consul datacenter and the Patina region to compare. */
export interface Pair extends PatinaSide {
  readonly consul: ConsulApi;
  readonly datacenter: string;
  /** Patterns for the names of differences that the operator accepts. */
  readonly accept: readonly string[];
}

export interface Compared extends Omit<Round, "unsupportedFields"> {
  /** The differences that match a pattern in `accept`. They are left out of `differences`. */
  readonly accepted: readonly Difference[];
}

export async function datacentersOf(consul: ConsulApi): Promise<string[]> {
  return consul.read("/v1/catalog/datacenters", z.array(z.string()));
}

/**
 * Throws `consul-refused` unless the token may read the services. Consul silently omits unreadable ones, and if the
 * registrars use the same token, Patina lacks them too, so the comparison would wrongly succeed.
 */
export async function assertMayRead(consul: ConsulApi, only: readonly string[]): Promise<void> {
  for (const name of only.length === 0 ? [ANY_NAME] : only) {
    if (await consul.mayRead(name)) continue;
    const what = only.length === 0 ? "all services" : `the service ${name}`;
    throw new AppError("consul-refused", `Consul's token may not read ${what}`, { hint: TOKEN_HINT });
  }
}

/**
 * Compares the services in `only`, or all services if it is empty. Instances count as different once they have differed
 * for `withinMs`.
 */
export async function compareCatalogs(pair: Pair, only: readonly string[], withinMs: number): Promise<Compared> {
  const requestedServices = only.length === 0 ? undefined : new Set(only.map((name) => name.toLowerCase()));
  const datacenter = new Datacenter(pair.consul, pair.datacenter);
  const isAccepted = (it: Difference): boolean => pair.accept.some((pattern) => isNamedBy(pattern, it));
  // `check` is repeated until nothing differs or the time is up. Later rounds read only the services that still differ.
  let wanted = requestedServices;
  const keyOf = ({ service, node, id, field }: Difference): string => JSON.stringify([service, node, id, field]);
  const { unsupportedFields, ...found } = await persistentFindings<Round>(
    {
      check: async () => {
        const compared = await compareOnce(pair, datacenter.read, wanted);
        wanted = new Set(compared.differences.map(({ service }) => service));
        return compared;
      },
      // Keep the first round's counts, and only the differences that every round has found.
      intersect: (before, now) => {
        const earlier = new Set(before.differences.map(keyOf));
        return { ...before, differences: now.differences.filter((it) => earlier.has(keyOf(it))) };
      },
      isCertain: ({ differences }) => differences.length === 0,
    },
    withinMs,
  );
  // Even if the catalogs agree now, a registrar that cannot see all of its host's services may miss the next one.
  const reports = (await pair.region?.query(REGISTRAR_REPORTS_SQL))?.rows ?? [];
  const allDifferences = [
    ...found.differences,
    ...unsupportedFields,
    ...(await datacenter.unsupported(requestedServices)),
    ...reports.flatMap(([worker, report]) =>
      blindSpotDifferences(String(worker), parseRegistrarReport(String(report)).problems),
    ),
  ];
  return {
    ...found,
    differences: allDifferences.filter((it) => !isAccepted(it)),
    accepted: allDifferences.filter(isAccepted),
  };
}
