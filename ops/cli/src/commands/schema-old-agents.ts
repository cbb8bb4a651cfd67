/**
 * An agent of 0.5.0 adopts a schema that only removes views or indexes, but does not create one: it reports that there
 * is nothing to change. This file detects that case, so that `patina schema apply` can turn to an upgraded agent.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError, printable } from "@patina/base";
import { API } from "@patina/contract";
import { isWord, nameOf, tokenize } from "@patina/database";
import { findAgent, type FleetAgent } from "@patina/operator";
import { type Applied, bestConnected } from "./schema-rollout.js";

const AGENTS_ASKED_AT_ONCE = 16;

/** Returns a view or an index whose removal the agent has overlooked in its answer, such as "view app_placement". */
export async function overlookedRemoval(
  client: PatinaClient,
  { plan, applied }: Applied,
  sql: string,
): Promise<string | undefined> {
  if (applied || plan.discards !== undefined || plan.adds.length + plan.removes.length > 0) return undefined;
  const current = await client.call(API.getSchema);
  if (current.history.length === 0) return undefined; // The first schema always becomes a version.
  const kept = new Set(viewsAndIndexesIn(sql));
  return viewsAndIndexesIn(current.sql).find((it) => !kept.has(it));
}

/** Finds an agent whose plan for `sql` lists removed views and indexes. Throws `not-ready` if there is none. */
export async function agentThatCanRemove(
  removal: string,
  sql: string,
  { name, agents }: { readonly name: string; readonly agents: readonly FleetAgent[] },
): Promise<PatinaClient> {
  const canRemove = async (agent: FleetAgent): Promise<boolean> => {
    const client = await findAgent([agent], name);
    const { plan } = await client.call(API.applySchema, { query: { plan: true }, body: { sql, ignore: [] } });
    return plan.discards !== undefined;
  };
  for (let at = 0; at < agents.length; at += AGENTS_ASKED_AT_ONCE) {
    const asked = agents.slice(at, at + AGENTS_ASKED_AT_ONCE);
    const answers = await Promise.all(asked.map(async (agent) => canRemove(agent).catch(() => false)));
    const upgraded = asked.filter((_, index) => answers[index] === true);
    if (upgraded.length > 0) return bestConnected(upgraded, name);
  }
  const message = `cannot remove the ${printable(removal)}, because the reachable agents of ${name} run 0.5.0 or earlier`;
  throw new AppError("not-ready", message, {
    hint: "Upgrade one agent first, or make another change in the same file, such as adding an index.",
  });
}

/** The text is not compiled, because a file may contain statements that only an agent accepts, such as DROP INDEX. */
function viewsAndIndexesIn(sql: string): string[] {
  const tokens = tokenize(sql);
  return tokens.flatMap((kind, at) => {
    if (!isWord(tokens[at - 1], "CREATE") || !isWord(kind, "VIEW", "INDEX")) return [];
    const hasIfNotExists = isWord(tokens[at + 1], "IF");
    return `${kind.text.toLowerCase()} ${nameOf(tokens[at + (hasIfNotExists ? 4 : 1)])}`;
  });
}
