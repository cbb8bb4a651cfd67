/** The conditions that every cluster must meet at the end, once its faults are over. The simulator checks the same. */
import { type Cluster, expectThat, untilEqual, untilJoined } from "@patina/testkit";
import type { Writer } from "./writer.js";

const FORKED = "two databases issued different changes under the same origin and version";

/** Throws `ExpectationFailed` if any effect of a fault is left. */
export async function expectHealthy(cluster: Cluster, writer: Writer, withinMs: number): Promise<void> {
  await untilJoined(cluster.members, withinMs);
  await untilEqual(cluster.members, withinMs);
  for (const member of cluster.members) {
    const divergence = await member.metric("patina_divergence_total");
    expectThat(divergence === 0, `${member.name} saw equal holdings with unequal digests ${divergence} times`);
    expectThat(!member.logged().some(({ msg }) => msg === FORKED), `${member.name} saw a forked history`);
  }
  const missing = await writer.missingAt(cluster.member(0)); // The other members have the same rows.
  expectThat(missing.length === 0, `acknowledged and gone: ${missing.length}, e.g. ${missing.slice(0, 3).join(", ")}`);
}
