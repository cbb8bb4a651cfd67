/**
 * Decides which cluster gets PATINA_TOKEN. A token is valid in one cluster, but its text does not say in which. The
 * only candidates are therefore the clusters that the user has named: that of the entry agent in `--addr`, and the
 * `selected` one in `--region` or `--global`. A cluster with a variable of its own is no candidate.
 */
import { PatinaClient } from "@patina/api/client";
import { asAppError } from "@patina/base";
import { API } from "@patina/contract";
import { isUnreachable, limitDefaultToken, wouldUseDefaultToken } from "@patina/operator";
import { note } from "../output.ts";

export interface EntryCluster {
  readonly name: string;
  /** The entry agent's URL, or those of its remembered peers if it is down. */
  readonly apis: readonly string[];
}

/** Unless a cluster is selected, the user has named all clusters of a fleet file alike. */
export function bindTokenForListedFleet(selected: string | undefined): void {
  limitDefaultToken(isCandidate(selected) ? [selected] : "any");
}

export async function bindTokenForDiscovery(
  entry: EntryCluster | undefined,
  selected: string | undefined,
  timeoutMs: number,
): Promise<void> {
  const candidates = [...new Set([entry?.name, selected])].filter(isCandidate);
  // If the entry cluster checks tokens, the command can only work if the token is that cluster's.
  if (candidates.length > 1 && !(await checksTokens(entry?.apis ?? [], timeoutMs))) candidates.shift();
  limitDefaultToken(candidates.slice(0, 1));
  if (candidates.length === 0 && (process.env["PATINA_TOKEN"] ?? "") !== "")
    note(
      "PATINA_TOKEN is not used, because this command does not name its cluster. Name the cluster in the variable, as in PATINA_TOKEN_IAD or PATINA_TOKEN_GLOBAL.",
    );
}

function isCandidate(cluster: string | undefined): cluster is string {
  return cluster !== undefined && wouldUseDefaultToken(cluster, process.env);
}

/**
 * Tests a cluster with a worthless token, since a cluster that checks tokens may still admit anonymous readers. Returns
 * false if no agent responds, because the token is then of no use there.
 */
async function checksTokens(apis: readonly string[], timeoutMs: number): Promise<boolean> {
  const refusals = apis.map(async (api) =>
    new PatinaClient(api, { timeoutMs, sign: async () => "Bearer none" }).call(API.getFleet).then(
      () => false,
      (thrown: unknown) => (isUnreachable(thrown) ? Promise.reject(asAppError(thrown)) : true),
    ),
  );
  return Promise.any(refusals).catch(() => false);
}
