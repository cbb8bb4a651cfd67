/** Waits until the newest checkpoint has all writes, and says which agents cannot take another one. */
import { heldVersions, type Holdings, NO_HOLDING } from "@patina/base";
import { type Manifest, manifestHoldings, openObjectStore, readManifest } from "@patina/checkpoint";
import { systemNow } from "@patina/system";
import { seconds, until } from "@patina/testkit";
import { type History, isOn } from "./history.ts";
import { type Agent, REGION, type Region } from "./agents.ts";

/** A delta is taken every 10 s. Its upload may take a few seconds more. So much may be missing after a loss. */
export const CHECKPOINT_WINDOW_MS = 10_000 + 3000;
/** Later checks need a checkpoint, so the test waits longer than is promised, and reports the delay as a failure. */
const WAITS_MAX_MS = 90_000;

interface Coverage {
  /** From the last acknowledged write until the newest checkpoint had all of them. */
  readonly tookMs: number;
  readonly problems: readonly string[];
}

/** No client may write meanwhile. */
export async function waitUntilCovered(region: Region, history: History): Promise<Coverage> {
  const lastMs = Math.max(...history.kept.map(({ acknowledgedMs }) => acknowledgedMs));
  const store = openObjectStore(region.fleet.checkpoints, { wallMs: () => systemNow().wallMs });
  let newest: Manifest | undefined;
  let obstacles: readonly string[] = [];
  const isCovered = async (): Promise<boolean> => {
    newest = await readManifest(store, REGION, "latest").catch(() => undefined);
    const holdings: Holdings = newest === undefined ? new Map() : manifestHoldings(newest);
    if (history.kept.every((write) => isOn(holdings, write))) return true;
    const isLate = systemNow().monotonicMs - lastMs > CHECKPOINT_WINDOW_MS;
    if (isLate && obstacles.length === 0) {
      obstacles = await Promise.all(region.agents.map(async (agent) => obstacleAt(agent, holdings)));
    }
    return false;
  };
  const isInTime = await until("the newest checkpoint has all writes", isCovered, WAITS_MAX_MS).then(
    () => obstacles.length === 0,
    () => false,
  );
  const tookMs = systemNow().monotonicMs - lastMs;
  if (isInTime) return { tookMs, problems: [] };
  const promise = `the newest checkpoint, ${newest?.id ?? "none"}, lacked writes for more than ${seconds(CHECKPOINT_WINDOW_MS)}`;
  return { tookMs, problems: [promise, ...obstacles] };
}

/** An agent takes no checkpoint while its own copy is incomplete, or lacks something that the newest checkpoint has. */
async function obstacleAt(agent: Agent, checkpoint: Holdings): Promise<string> {
  const here = agent.disk.holdings();
  const lacking = [...checkpoint].flatMap(([origin, holding]) => {
    const versions = heldVersions(holding).subtract(heldVersions(here.get(origin) ?? NO_HOLDING));
    return versions.isEmpty ? [] : [`${origin}:${versions.toString()}`];
  });
  const isWhole = (await agent.host.metric("patina_whole")) === 1;
  return `${agent.name}: patina_whole is ${isWhole ? 1 : 0}, and it lacks ${lacking.join(" ") || "nothing"} of this checkpoint`;
}
