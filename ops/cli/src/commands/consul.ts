/**
 * Implements `patina consul compare`, which checks whether Consul's clients would get the same service instances from
 * Patina. Operators run it during a migration, before they switch clients over. It compares each Consul datacenter with
 * a Patina region, and fails if a difference persists that `--accept` does not allow.
 */
import { AppError, EXIT } from "@patina/base";
import { findRegionAgent } from "@patina/operator";
import { assertMayRead, compareCatalogs, ConsulApi, datacentersOf, isNamedBy } from "@patina/registrar";
import type { Command } from "commander";
import { note, print } from "../output.js";
import { type Result, comparisonText } from "./consul-text.js";
import { collect, type CommonOptions, loadFleet, parseSecondsOption, withCommon } from "./options.js";

interface CompareFlags extends CommonOptions {
  readonly region?: string;
  readonly datacenter?: string;
  readonly consulNodes?: boolean;
  readonly accept?: readonly string[];
  readonly within: number;
}

/** The default for `--within`. It is several times longer than a change takes to reach either catalog. */
const WITHIN_SECONDS = 5;

export function addConsul(program: Command): void {
  const consul = program.command("consul").description("check a migration from Consul");
  withCommon(
    consul
      .command("compare [services...]")
      .description("show what would change for clients that switch to Patina from the Consul at CONSUL_HTTP_ADDR"),
  )
    .option("--region <region>", "compare only this region (default: the region of every Consul datacenter)")
    .option("--datacenter <name>", "the Consul datacenter to compare with --region, if its name differs")
    .option("--consul-nodes", "ignore pods and workers that are not Consul nodes")
    .option(
      "--accept <name>",
      "do not fail for this difference, such as query:db or 'NodeMeta:*' (repeatable)",
      collect,
    )
    .option(
      "--within <seconds>",
      "how long a difference must persist before it is reported",
      parseSecondsOption,
      WITHIN_SECONDS,
    )
    .action(compare);
}

async function compare(services: readonly string[], flags: CompareFlags): Promise<void> {
  if (flags.datacenter !== undefined && flags.region === undefined)
    throw new AppError("bad-request", "--datacenter needs a region", { hint: "Add --region REGION." });
  const consul = new ConsulApi(process.env);
  const fleet = await loadFleet(flags);
  const datacenters = await datacentersOf(consul);
  const selectedDatacenter = flags.datacenter ?? flags.region;
  if (selectedDatacenter !== undefined && !datacenters.includes(selectedDatacenter))
    throw new AppError("bad-request", `Consul has no datacenter ${selectedDatacenter}`, {
      hint: `Name one of ${datacenters.join(", ")} with --datacenter, or set CONSUL_HTTP_ADDR to an agent of that datacenter.`,
    });
  await assertMayRead(consul, services);
  const { accept = [] } = flags;
  const results: Result[] = [];
  for (const datacenter of selectedDatacenter === undefined ? datacenters : [selectedDatacenter]) {
    // By default, a datacenter is compared with the region of the same name. Null means that Patina has no such region.
    const region = flags.region ?? (Object.hasOwn(fleet.regions, datacenter) ? datacenter : null);
    const agent = region === null ? undefined : await findRegionAgent(fleet, region);
    const pair = { consul, datacenter, region: agent, isOfConsulNodes: flags.consulNodes === true, accept };
    results.push({ datacenter, region, ...(await compareCatalogs(pair, services, flags.within * 1000)) });
  }
  report(results, services, flags);
}

/** Prints the results, and sets the exit status. */
function report(results: readonly Result[], services: readonly string[], flags: CompareFlags): void {
  const { accept = [] } = flags;
  const unknownServices = services.filter((name) => results.every((it) => it.unknown.includes(name.toLowerCase())));
  const lacking = unknownServices.map((name) => `neither side has the service ${name}\n`);
  print(flags.output, { datacenters: results }, () => [...results.map(comparisonText), ...lacking].join(""));
  const accepted = results.flatMap((it) => it.accepted);
  for (const pattern of accept)
    if (!accepted.some((it) => isNamedBy(pattern, it))) note(`--accept ${pattern} matches no difference`);
  if (results.some(({ differences }) => differences.length > 0)) {
    if (flags.output === "table")
      note("If none of the clients that you move depends on a difference, pass its name to --accept.");
    process.exitCode = EXIT.findings;
    return;
  }
  // A misspelt service or a token without permissions also yields no differences, which must not look like a successful
  // migration.
  if (unknownServices.length > 0 || results.every((it) => it.services === 0)) process.exitCode = EXIT.absent;
}
