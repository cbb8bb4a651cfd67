/**
 * Renders the result of `patina consul compare` for one Consul datacenter: a verdict, tables of the differences between
 * Consul's and Patina's answers, and the names of the differences that the operator allowed with `--accept`.
 */
import { printable } from "@patina/base";
import type { Compared } from "@patina/registrar";
import { pc } from "../colours.js";
import { counted, renderTable } from "../output.js";

export type Result = Compared & { readonly datacenter: string; readonly region: string | null };

/** The table truncates longer reasons. JSON output has the full text. */
const REASON_CHARS_MAX = 160;

export function comparisonText({ datacenter, services, instances, differences, accepted }: Result): string {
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
