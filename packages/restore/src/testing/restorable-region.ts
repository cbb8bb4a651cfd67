/** A region of one member in the test's process, which an operator can also restore. */
import { CLAIMANT, CLUSTER, LoneRegion } from "@patina/backup/testing";
import type { RestoreCluster, RestoredCluster } from "../procedures/request.ts";
import { restoreCluster } from "../procedures/restore-cluster.ts";

const ignore = (): void => undefined;

export class RestorableRegion extends LoneRegion {
  /** Runs the operator's restore while no agent responds. */
  async restore(from: string, more: Partial<RestoreCluster> = {}): Promise<RestoredCluster> {
    this.nowMs += 1000;
    const key = this.keyFile === undefined ? {} : { checkpoint_key_file: this.keyFile };
    const fleet = { regions: { [CLUSTER]: [] }, global: [], checkpoints: this.bucket.url, ...key };
    const request = { fleet, cluster: CLUSTER, from, mode: "replace", reason: "restore", claimant: CLAIMANT } as const;
    return restoreCluster({ ...request, onProgress: ignore, say: ignore, ...more });
  }
}
