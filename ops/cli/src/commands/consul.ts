/**
 * Implements `patina consul compare`, which checks whether Consul's clients would get the same service instances from
 * Patina. Operators run it during a migration, before they switch clients over. It compares each Consul datacenter with
 * a Patina region, and fails if a difference persists that `--accept` does not allow.
 */
import { AppError, EXIT, printable } from "@patina/base";
import { findRegionAgent } from "@patina/operator";
import { assertMayRead, compareCatalogs, type Compared, ConsulApi, datacentersOf, isNamedBy } from "@patina/registrar";
import type { Command } from "commander";
import { pc } from "../colours.ts";
import { collect, type CommonOptions, loadFleet, parseSecondsOption, withCommon } from "../options/options.ts";
import { counted, note, print, renderTable } from "../output.ts";

interface CompareFlags extends CommonOptions {
  readonly region?: string;
  readonly datacenter?: string;
  readonly consulNodes?: boolean;
  readonly accept?: readonly string[];
  readonly within: number;
}

/** The default for `--within`. It is several times longer than a change takes to reach either catalog. */
const WITHIN_SECONDS = 5;

const HELP = `
Result:
  The command exits with status 7 if there are differences, 3 if neither system has the services, 4 if one system does
  not respond, and 1 if a credential is rejected. A difference that you accept is accepted in every datacenter, and is
  still listed.`;

export function addConsul(program: Command): void {
  const consul = program.command("consul");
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
    .addHelpText("after", HELP)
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

type Result = Compared & { readonly datacenter: string; readonly region: string | null };

/** The table truncates longer reasons. JSON output has the full text. */
const REASON_CHARS_MAX = 160;

function comparisonText({ datacenter, services, instances, differences, accepted }: Result): string {
  if (services === 0 && differences.length === 0)
    return `${datacenter}: ${pc.yellow("no service to compare")}. Check the names, and Consul's token\n`;
  const successText = accepted.length > 0 ? "only accepted differences" : "no difference";
  const verdict = differences.length === 0 ? pc.green(successText) : pc.red(counted(differences.length, "difference"));
  const line = `${datacenter}: ${verdict} in ${counted(services, "service")} with ${counted(instances, "passing instance")}\n`;
  // Two kinds of difference concern no single instance, so they get a table of their own: Consul features that Patina
  // lacks (`unsupported`), and data that Consul's ACLs may be concealing (`hidden`).
  const isGeneral = ({ field }: { field: string }): boolean => field === "unsupported" || field === "hidden";
  const instanceRows = differences
    .filter((it) => !isGeneral(it))
    .map(({ name, node, id, consul, patina, reason }) => [
      name,
      node,
      id,
      consul,
      patina,
      reason.slice(0, REASON_CHARS_MAX),
    ]);
  const generalRows = differences.filter(isGeneral).map(({ name, reason }) => [name, reason]);
  const parts = [
    instanceRows.length > 0 &&
      renderTable(["difference", "node", "id", "consul", "patina", "likely reason"], instanceRows),
    generalRows.length > 0 && renderTable(["difference", "reason"], generalRows),
    accepted.length > 0 && `accepted: ${printable([...new Set(accepted.map(({ name }) => name))].join(", "))}\n`,
  ];
  return line + parts.filter(Boolean).join("\n");
}
