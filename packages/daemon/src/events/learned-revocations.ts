/** Adopts the revocations that another cluster reports, and records in the event log who has reported them. */
import type { Actor, EventsPort } from "@patina/api";
import { hostId } from "@patina/security";
import type { Access } from "../access/access.ts";

/** Clusters exchange their whole lists, so only new hosts are recorded. Throws like `Access.learnRevoked`. */
export async function learnRevokedHosts(
  { access, events }: { readonly access: Access; readonly events: EventsPort },
  cluster: string,
  nodes: readonly string[],
  reporter: Actor,
): Promise<void> {
  const known = new Set(access.revocations.hostsOf(cluster));
  const added = [...new Set(nodes)].filter((node) => !known.has(node));
  await access.learnRevoked(cluster, nodes, reporter.caller.name ?? "");
  const [first] = added;
  if (first === undefined) return;
  const subject = hostId(cluster, first) + (added.length > 1 ? ` and ${added.length - 1} more` : "");
  await events.recordDone(reporter, { action: "revoke", subject }, `reported by ${cluster}`);
}
