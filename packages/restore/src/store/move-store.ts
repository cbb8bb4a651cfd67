/**
 * Implements `patina fleet move-store`, which moves a running fleet's checkpoints to another object store or key.
 * `copyAndCommitMove` copies them, and `switchAgents` then points the agents at the new store. One cluster can
 * move alone by the same steps, with records that name it.
 *
 * The command can be repeated after an interruption, because two objects show its progress: the arrival record in the
 * new store, and the move marker in the old store. Writing the move marker commits the move. The arrival record is
 * what `recordIncomingMove` writes and `readIncomingMove` reads.
 *
 *   arrival   move marker
 *   none      absent        nothing has happened yet
 *   begun     absent        checkpoints are being copied, while the agents keep using the old store
 *   begun     written       the move is committed: the agents pause, and the last checkpoints are copied
 *   done      written       the agents can switch
 */
import { openStore } from "@patina/backup";
import { AppError, asAppError } from "@patina/base";
import {
  readIncomingMove,
  type Copied,
  hasCheckpoints,
  markMoved,
  readMoveMarker,
  movedError,
  type ObjectStore,
  openObjectStore,
  recordIncomingMove,
  StoreCopy,
  unfinishedMoveError,
} from "@patina/checkpoint";
import { type Fleet, mapLimited } from "@patina/operator";
import { systemNow } from "@patina/system";
import { requireSwitchableAgents, checkAccess, requestStep } from "./move-agents.ts";
import { assertOwnsAllClusters, assertDistinctStores, assertCopyRestorable } from "./move-checks.ts";
import { whyDestinationUnusable } from "./move-readiness.ts";
import type { MoveStore, StoreAccess } from "./move-request.ts";
import { surveyFleet } from "./survey.ts";

/** Opens a store without its key, which the marker and the arrival record do not need. */
function openBare({ url, credentials }: Omit<StoreAccess, "ring">): ObjectStore {
  return openObjectStore(url, { wallMs: () => systemNow().wallMs, credentials });
}

async function openWithKey(
  { url, ring, credentials }: StoreAccess,
  { mayBeFormer = false } = {},
): Promise<ObjectStore> {
  return openStore({ store: url, ring, credentials }, { mayBeFormer });
}

/** An agent that could not be switched to the new store. */
export interface LeftBehind {
  readonly name: string;
  readonly reason: string;
  readonly isRunning: boolean;
}

/**
 * Copies everything to the new store, and commits the move. The agents then pause their checkpoints until
 * `switchAgents`. Returns undefined if an earlier run has already done this.
 */
export async function copyAndCommitMove(move: MoveStore): Promise<Copied | undefined> {
  const { fleet, from, to, say, cluster } = move;
  const oldStore = openBare(from);
  const newStore = openBare(to);
  const moveMarker = await readMoveMarker(oldStore, cluster);
  if (moveMarker !== undefined && moveMarker.cluster !== cluster) throw movedError(oldStore, moveMarker);
  if (moveMarker?.to !== undefined && moveMarker.to !== newStore.url) throw movedError(oldStore, moveMarker);
  const isCommitted = moveMarker !== undefined; // An earlier run has passed the checks and written the marker.
  const destination = {
    url: newStore.url,
    arrival: await readIncomingMove(newStore),
    hasCheckpoints: await hasCheckpoints(newStore),
  };
  const unfit = whyDestinationUnusable(destination, oldStore.url, isCommitted, cluster);
  if (unfit !== undefined) throw unfit;
  if (destination.arrival.state === "done") return undefined;

  // Checkpoints are encrypted, unlike the marker and the arrival record, so open both stores again with their keys.
  // `mayBeFormer` allows opening a store that has a move marker.
  const oldWithKeys = await openWithKey(from, { mayBeFormer: true });
  const newWithKeys = await openWithKey(to, { mayBeFormer: true });
  const copy = new StoreCopy(oldWithKeys, newWithKeys, { only: cluster, except: move.separate });
  const what = cluster === undefined ? oldStore.url : `${cluster} in ${oldStore.url}`;
  if (!isCommitted) {
    say("asking the agents");
    const running = await requireSwitchableAgents(move, oldWithKeys);
    // If another fleet uses the old store, the move marker would stop that fleet's checkpoints.
    await assertOwnsAllClusters(move, oldWithKeys, running);
    await assertDistinctStores(oldStore, newStore); // Two different URLs can lead to one store.
    await recordIncomingMove(newStore, "begun", oldStore.url, cluster);
    await checkAccess(running, to, newWithKeys); // Find wrong credentials before spending time on the copy.
    say(`copying ${what} to ${newStore.url}`);
    await copy.copyMissing(move.onProgress);
    say("reading each cluster's newest checkpoint from the new store");
    await assertCopyRestorable(move, await openWithKey(to));
    await copy.copyMissing(); // Catch up now, so that the final pass, during which checkpoints pause, is short.
    say("checking each agent's access");
    // Repeat the checks on the agents, because the copy may have taken long, and the next step commits the move.
    await checkAccess(await requireSwitchableAgents(move, oldWithKeys), to, newWithKeys);
  }
  say(`marking ${what} as moved`);
  await markMoved(oldStore, newStore.url, cluster); // This commits the move.
  // Pause the agents' checkpoints, and ignore failures. If an agent does not pause, the last pass may miss its newest
  // checkpoints. No data is lost, because the running agents still have the rows.
  await mapLimited((await surveyFleet(fleet)).running, async (host) =>
    requestStep(host, "pause", to).catch(asAppError),
  );
  say("copying the last checkpoints");
  await copy.copyMissing();
  await recordIncomingMove(newStore, "done", oldStore.url, cluster);
  return copy.copied;
}

/** Points every running agent at the new store. It can be repeated for hosts that were down during an earlier run. */
export async function switchAgents(
  fleet: Fleet,
  to: StoreAccess,
  cluster: string | undefined,
): Promise<{ switched: number; left: LeftBehind[] }> {
  const { running, silent } = await surveyFleet(fleet);
  const hostsToSwitch = running.filter(({ store }) => store !== undefined && store !== to.url);
  const newStore = openBare(to);
  // Agents switch only if the arrival record says `done`. The record may still say `begun` after an interrupted run, or
  // the bucket's expiry rule may have deleted it.
  const isMoveUnfinished = hostsToSwitch.length > 0 || (await readIncomingMove(newStore)).state === "begun";
  if (isMoveUnfinished) await ensureDoneRecord(newStore, cluster);
  const failed = await mapLimited(hostsToSwitch, async (host): Promise<LeftBehind[]> => {
    const outcome = await requestStep(host, "switch", to).catch(asAppError);
    return outcome instanceof AppError ? [{ name: host.name, reason: outcome.message, isRunning: true }] : [];
  });
  // `isAlive` means that other members can reach the host, although this command cannot.
  const unreachable = silent.map(({ name, reason, isAlive }) => ({ name, reason, isRunning: isAlive }));
  return { switched: hostsToSwitch.length - failed.flat().length, left: [...failed.flat(), ...unreachable] };
}

/**
 * Sets the arrival record to `done`. Throws if the new store has itself moved, is empty, or has an uncommitted move.
 */
async function ensureDoneRecord(newStore: ObjectStore, cluster: string | undefined): Promise<void> {
  const arrival = await readIncomingMove(newStore);
  const onwardMove = await readMoveMarker(newStore, cluster);
  if (onwardMove !== undefined) throw movedError(newStore, onwardMove); // The fleet has moved on to a third store.
  if (arrival.state === "done") return;
  // A missing record may merely have expired while a host was down. If the checkpoints are missing too, the store is
  // wrong.
  if (arrival.state === "none" && !(await hasCheckpoints(newStore))) {
    throw new AppError(
      "store-differs",
      `the fleet's directory names ${newStore.url}, which is empty, and agents use another store`,
      {
        hint:
          cluster === undefined
            ? "Name the agents' store with `patina fleet init --checkpoints URL`, and run this command again."
            : `Put the backup of the fleet directory back, and run this command again. To start over with the empty store, run \`patina fleet renew --region ${cluster}\`.`,
      },
    );
  }
  // A `begun` record names the old store, whose move marker shows whether the move was committed.
  if (arrival.from !== undefined) {
    const moveMarker = await readMoveMarker(openBare({ url: arrival.from }), cluster);
    if (moveMarker === undefined) throw unfinishedMoveError(newStore, arrival);
  }
  const oldStoreUrl = arrival.from ?? ""; // An expired record leaves the old URL unknown.
  await recordIncomingMove(newStore, "done", oldStoreUrl, cluster);
}
