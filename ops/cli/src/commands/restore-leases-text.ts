/** Words what a restore does with the rows that registrars and schedulers hold under leases. */
import type { RestorePlan } from "@patina/restore";
import { counted } from "../output.js";

const NAMED_MAX = 5;

/** The plan's lines about leases. They follow the line that counts all reverted rows. */
export function leaseLines({ leased }: RestorePlan): string[] {
  if (leased === undefined) return [];
  const counts = Object.entries(leased.rows);
  const total = counts.reduce((sum, [, rows]) => sum + rows, 0);
  const changed = `${counted(total, "changed row")} (${listed(counts.map(([lease, rows]) => `${rows} of ${lease}`))})`;
  const lines: string[] = [];
  if (leased.isKept) lines.push(`keep leased rows as they are now${total > 0 ? `, which exempts ${changed}` : ""}`);
  else if (total > 0)
    lines.push(
      `warning: leases cover ${changed}. Dead machines may return, and running machines may disappear. Add --keep-leased unless these rows are the bad data`,
    );
  if (leased.unread.length > 0) lines.push(`warning: the leased rows of ${listed(leased.unread)} could not be counted`);
  return lines;
}

function listed(names: readonly string[]): string {
  const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : "";
  return names.slice(0, NAMED_MAX).join(", ") + more;
}
