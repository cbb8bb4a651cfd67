/** Describes a restore that a running agent has yet to apply, and prepares the start that will apply it. */
import {
  assertRoomToRestore,
  type Chain,
  type CurrentGeneration,
  downloadAhead,
  generationKey,
  isUnreadable,
  listCheckpoints,
  type ObjectStore,
  readChain,
} from "@patina/checkpoint";
import { withStoreTimeout } from "./prepare-data-dir.ts";

export interface PendingSwitch {
  readonly generation: number;
  /** The node ids of the agents that were running at the commit. */
  readonly running: readonly string[];
  readonly inTurns: boolean;
  readonly keepLeased: boolean;
  /** Throws the cause if a start would fail now, or would have to wait for the store. */
  readonly assertCouldSwitch: () => Promise<void>;
  /** Fetches the generation's initial checkpoint for the next start. */
  readonly download: () => Promise<void>;
}

export interface SwitchingAgent {
  readonly objects: ObjectStore;
  readonly cluster: { readonly name: string; readonly generation: number };
  readonly nodeDir: string;
  /** Throws the cause if the agent's next start is certain to fail for a reason on this host. */
  readonly assertCouldStart: () => Promise<void>;
}

const PROBE_TIMEOUT_MS = 10_000;

export function pendingSwitchTo(
  { generation, operatorRestore }: CurrentGeneration,
  { objects, cluster, nodeDir: dataDir, assertCouldStart }: SwitchingAgent,
): PendingSwitch {
  const { running = [], inTurns = false, keepLeased = false, manifestId = null } = operatorRestore ?? {};
  const probe = async <T>(request: Promise<T>): Promise<T> => withStoreTimeout(request, PROBE_TIMEOUT_MS, objects);
  let chain: Chain | undefined;
  const withInitialCheckpoint = async (work: (chain: Chain) => Promise<unknown>): Promise<void> => {
    if (manifestId === null) return;
    try {
      chain ??= await probe(readChain(objects, cluster.name, manifestId));
      await work(chain);
    } catch (thrown) {
      // The initial checkpoint may be damaged or pruned. A start can do without it once a member has taken a later one.
      if (!isUnreadable(thrown) || (await probe(listCheckpoints(objects, cluster.name, { generation }))).length === 0)
        throw thrown;
    }
  };
  return {
    generation,
    running,
    inTurns,
    keepLeased,
    assertCouldSwitch: async () => {
      await probe(objects.get(generationKey(cluster.name, generation)));
      await withInitialCheckpoint(async (it) => assertRoomToRestore({ chain: it, dataDir }));
      await assertCouldStart();
    },
    download: async () => withInitialCheckpoint(async (it) => downloadAhead({ objects, chain: it, dataDir })),
  };
}
