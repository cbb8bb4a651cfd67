/** Agents repair a divergence by themselves, so equal copies at the end do not show that there was none. */
import type { Host } from "@patina/testkit";

const FORKED = "two databases issued different changes under the same origin and version";

export async function divergencesAt(hosts: readonly Host[]): Promise<string[]> {
  const problems: string[] = [];
  for (const host of hosts) {
    const count = await host.metric("patina_divergence_total");
    if (count > 0) problems.push(`${host.name} saw equal holdings with unequal digests ${count} times`);
    if (host.logged().some(({ msg }) => msg === FORKED)) problems.push(`${host.name} saw a forked history`);
  }
  return problems;
}
