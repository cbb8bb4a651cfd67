/**
 * Decides for which cluster the user means PATINA_TOKEN. That cluster alone gets a token whose text names none. The
 * only candidates are the clusters that the user has named: that of the entry agent in `--addr`, the `selected` one in
 * `--region` or `--global`, and the only one in a fleet file. A cluster with a variable of its own is no candidate.
 */
import { PatinaClient } from "@patina/api/client";
import { asAppError } from "@patina/base";
import { API } from "@patina/contract";
import {
  type Fleet,
  GLOBAL_CLUSTER,
  isDefaultTokenOf,
  isUnreachable,
  nameClusterOfDefaultToken,
  wouldUseDefaultToken,
} from "@patina/operator";

export interface EntryCluster {
  readonly name: string;
  /** The entry agent's URL, or those of its remembered peers if it is down. */
  readonly apis: readonly string[];
}

export function bindTokenForListedFleet({ regions, global }: Fleet, selected: string | undefined): void {
  const listed = [...Object.keys(regions), ...(global.length === 0 ? [] : [GLOBAL_CLUSTER])];
  const named = selected ?? (listed.length === 1 ? listed[0] : undefined);
  nameClusterOfDefaultToken(isCandidate(named) ? named : undefined);
}

export async function bindTokenForDiscovery(
  entry: EntryCluster | undefined,
  selected: string | undefined,
  timeoutMs: number,
): Promise<void> {
  const candidates = [...new Set([entry?.name, selected])].filter(isCandidate);
  if (entry !== undefined && candidates.length > 1) {
    // If the entry cluster checks tokens, the command can only work if the token is that cluster's.
    const isForEntry = isDefaultTokenOf(entry.name, process.env) ?? (await checksTokens(entry.apis, timeoutMs));
    if (!isForEntry) candidates.shift();
  }
  nameClusterOfDefaultToken(candidates[0]);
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
