/**
 * Implements `patina fleet move-store`, which moves a running fleet's checkpoints to another object store or key.
 * `fillNewStore` copies them, and `switchAgents` then points the agents at the new store.
 *
 * A single write commits the move: the move record in the old store. Before it, the fleet is unchanged. After it,
 * nobody uses the old store, and repeating the command finishes the work. The command keeps no state of its own,
 * because the move record and the new store's "arrival" record show how far it has come.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError } from "@patina/base";
import {
  readIncomingMove,
  type Claimant,
  type Copied,
  hasCheckpoints,
  type KeyRing,
  listAllCheckpoints,
  markMoved,
  readMoveMarker,
  movedError,
  type ObjectStore,
  openObjectStore,
  recordIncomingMove,
  StoreCopy,
  checkOwnership,
  foreignStore,
  textOfKeyRing,
  unfinishedMove,
  verifyCheckpoint,
} from "@patina/checkpoint";
import { API } from "@patina/contract";
import { type Fleet, GLOBAL_CLUSTER, mapLimited } from "@patina/operator";
import { newBytes, systemNow } from "@patina/system";
import { whyNotReady, whyDestinationUnusable } from "./move-readiness.js";
import { openStore } from "@patina/backup";
import { type RunningHost, surveyFleet } from "./survey.js";

/** The timeout is long, because the agent contacts both stores before it responds. */
const STEP_WITHIN_MS = 60_000;
const STORE_OPTIONS = { wallMs: () => systemNow().wallMs };

export interface StoreAccess {
  readonly url: string;
  /** The store's encryption keys, or undefined if it is not encrypted. */
  readonly ring: KeyRing | undefined;
}

export interface MoveStore {
  readonly fleet: Fleet;
  readonly from: StoreAccess;
  readonly to: StoreAccess;
  /** The fleet's retired regions, whose checkpoints are moved too. */
  readonly retired: readonly string[];
  /** Returns the CAs and nodes that prove that a cluster's checkpoints belong to this fleet. */
  readonly claimantOf: (cluster: string) => Claimant;
  /** Proceeds without the hosts that are not responding but may be running. */
  readonly isForced: boolean;
  readonly say: (message: string) => void;
  readonly onProgress?: (done: number, total: number) => void;
}

export interface LeftBehind {
  readonly name: string;
  readonly reason: string;
  readonly isRunning: boolean;
}

/**
 * Copies everything to the new store, and commits the move. The agents then pause their checkpoints until
 * `switchAgents`. Returns undefined if an earlier run has already done this.
 */
export async function fillNewStore(move: MoveStore): Promise<Copied | undefined> {
  const { fleet, from, to, say } = move;
  const former = openObjectStore(from.url, STORE_OPTIONS);
  const next = openObjectStore(to.url, STORE_OPTIONS);
  const moveRecord = await readMoveMarker(former);
  if (moveRecord?.to !== undefined && moveRecord.to !== next.url) throw movedError(former, moveRecord);
  const destination = {
    url: next.url,
    arrival: await readIncomingMove(next),
    hasCheckpoints: await hasCheckpoints(next),
  };
  const unfit = whyDestinationUnusable(destination, former.url, moveRecord !== undefined);
  if (unfit !== undefined) throw unfit;
  if (destination.arrival.state === "done") return undefined;

  // `former` and `next` only give access to the move's records. `source` and `target` are the same two stores, opened
  // with their encryption keys for the copy.
  const source = await openStore({ store: from.url, ring: from.ring }, { mayBeFormer: true });
  const target = await openStore({ store: to.url, ring: to.ring }, { mayBeFormer: true });
  const copy = new StoreCopy(source, target);
  // If the move record exists, an earlier run has passed these checks and committed the move.
  if (moveRecord === undefined) {
    say("asking the agents");
    const running = await readyAgents(move, source);
    await refuseForeign(move, source, running);
    await refuseSameStore(former, next);
    await recordIncomingMove(next, "begun", former.url);
    await checkAccess(running, to, target); // Find wrong credentials before spending time on the copy.
    say(`copying ${former.url} to ${next.url}`);
    await copy.pass(move.onProgress);
    say("reading each cluster's newest checkpoint from the new store");
    await refuseDamaged(move, await openStore({ store: to.url, ring: to.ring }));
    await copy.pass(); // Catch up now, so that the final pass, during which checkpoints pause, is short.
    say("checking each agent's access");
    await checkAccess(await readyAgents(move, source), to, target);
  }
  say(`marking ${former.url} as moved`);
  await markMoved(former, next.url);
  // Errors are ignored here. An agent that fails to pause loses only its next deltas, whose rows the members still
  // have, and `switchAgents` reports it.
  await mapLimited((await surveyFleet(fleet)).running, async (host) => step(host, "pause", to).catch(asAppError));
  say("copying the last checkpoints");
  await copy.pass();
  await recordIncomingMove(next, "done", former.url);
  return copy.copied;
}

/** Points every running agent at the new store. It can be repeated for hosts that were down during an earlier run. */
export async function switchAgents(fleet: Fleet, to: StoreAccess): Promise<{ switched: number; left: LeftBehind[] }> {
  const { running, silent } = await surveyFleet(fleet);
  const hostsToSwitch = running.filter(({ store }) => store !== undefined && store !== to.url);
  const next = openObjectStore(to.url, STORE_OPTIONS);
  if (hostsToSwitch.length > 0 || (await readIncomingMove(next)).state === "begun") await restoreDoneRecord(next);
  const failed = await mapLimited(hostsToSwitch, async (host): Promise<LeftBehind[]> => {
    const outcome = await step(host, "switch", to).catch(asAppError);
    return outcome instanceof AppError ? [{ name: host.name, reason: outcome.message, isRunning: true }] : [];
  });
  const absent = silent.map(({ name, reason, isAlive }) => ({ name, reason, isRunning: isAlive }));
  return { switched: hostsToSwitch.length - failed.flat().length, left: [...failed.flat(), ...absent] };
}

/**
 * Rewrites the record that the move is done, if it is missing. A bucket's expiry rule may have deleted it before an
 * absent host returns.
 */
async function restoreDoneRecord(next: ObjectStore): Promise<void> {
  const arrival = await readIncomingMove(next);
  const moveRecord = await readMoveMarker(next);
  if (moveRecord !== undefined) throw movedError(next, moveRecord);
  if (arrival.state === "done") return;
  if (arrival.state === "none" && !(await hasCheckpoints(next))) {
    throw new AppError(
      "store-differs",
      `the fleet's directory names ${next.url}, which is empty, and agents use another store`,
      {
        hint: "Name the agents' store with `patina fleet init --checkpoints URL`, and run this command again.",
      },
    );
  }
  const isUncommitted =
    arrival.from !== undefined && (await readMoveMarker(openObjectStore(arrival.from, STORE_OPTIONS))) === undefined;
  if (isUncommitted) throw unfinishedMove(next, arrival);
  await recordIncomingMove(next, "done", arrival.from ?? "");
}

/**
 * Returns the running agents that have a store. Throws unless all of them can switch, and are using the store that is
 * being copied.
 */
async function readyAgents({ fleet, from, isForced }: MoveStore, source: ObjectStore): Promise<RunningHost[]> {
  const survey = await surveyFleet(fleet);
  const notReady = whyNotReady(survey, isForced);
  if (notReady !== undefined) throw notReady;
  const running = survey.running.filter(({ store }) => store !== undefined);
  // A different URL may still lead to the same store. To find out, the agent writes an object, and the command looks
  // for it.
  await mapLimited(
    running.filter(({ store }) => store !== from.url),
    async ({ name, api, store }) => {
      const { key } = await new PatinaClient(api, { timeoutMs: STEP_WITHIN_MS }).call(API.probeStore);
      if ((await source.head(key)) !== undefined) return;
      throw new AppError("store-differs", `${name} uses ${store}, but the fleet's directory says ${from.url}`, {
        hint: "If the agents are right, correct the directory first: `patina fleet init --checkpoints URL`, with --checkpoint-key for their key.",
      });
    },
  );
  return running;
}

/**
 * Checks that every cluster in the old store belongs to this fleet, because the move record stops the checkpoints of
 * all of them.
 */
async function refuseForeign(move: MoveStore, source: ObjectStore, running: readonly RunningHost[]): Promise<void> {
  for (const cluster of (await listAllCheckpoints(source)).keys()) {
    if (move.retired.includes(cluster)) continue;
    if (!clustersOf(move.fleet).includes(cluster)) {
      throw new AppError(
        "store-foreign",
        `${source.url} has checkpoints of ${cluster}, which this fleet does not know`,
        {
          hint: "Another fleet may use this store, and the move would stop its checkpoints. If not, delete that cluster's folder under v1/.",
        },
      );
    }
    const { authorities, nodes } = move.claimantOf(cluster);
    const members = running.flatMap((host) => (host.cluster === cluster ? host.node : []));
    const ownership = await checkOwnership(source, cluster, { authorities, nodes: [...nodes, ...members] });
    if (ownership !== "own") throw foreignStore(source, cluster);
  }
}

/** Detects two URLs for the same empty store, by writing an object through one and looking for it through the other. */
async function refuseSameStore(former: ObjectStore, next: ObjectStore): Promise<void> {
  if (await hasCheckpoints(former)) return;
  const key = `moves/probe-${Buffer.from(newBytes(8)).toString("hex")}.json`;
  await next.putIfAbsent(key, Buffer.from('{"fmt":1}'));
  if ((await former.head(key)) === undefined) return;
  throw new AppError("store-differs", `${next.url} is the same store as ${former.url}`, {
    hint: "Move to an empty bucket or prefix.",
  });
}

/** Each agent writes an object with its own credentials and the new key, and the command reads it. */
async function checkAccess(running: readonly RunningHost[], to: StoreAccess, target: ObjectStore): Promise<void> {
  const errors = await mapLimited(running, async (host) => {
    try {
      const { probe = "" } = await step(host, "check", to);
      if ((await target.get(probe)) !== undefined) return [];
      throw new AppError("store-differs", "its write has not arrived: the URL leads to another store there");
    } catch (thrown) {
      return [{ host, error: asAppError(thrown) }];
    }
  });
  const [first] = errors.flat();
  if (first === undefined) return;
  const lines = errors.flat().map(({ host, error }) => `${host.name}: ${error.message}`);
  throw new AppError(first.error.code, `these agents cannot use ${to.url}:\n  ${lines.join("\n  ")}`, {
    hint: `${first.error.hint ?? ""} The fleet still uses its former store, and the same command goes on from here.`.trim(),
  });
}

/** Verifies each cluster's newest checkpoint in the new store. A cluster without any checkpoint passes. */
async function refuseDamaged({ fleet }: MoveStore, fresh: ObjectStore): Promise<void> {
  for (const cluster of clustersOf(fleet)) {
    const report = await verifyCheckpoint(fresh, cluster, "latest", { data: true }).catch((thrown: unknown) => {
      if (asAppError(thrown).code !== "checkpoint-unknown") throw thrown;
    });
    const finding = report?.findings[0];
    if (finding === undefined) continue;
    const message = `the newest checkpoint of ${cluster} cannot be restored from ${fresh.url}: ${finding.object} is ${finding.problem}`;
    throw new AppError("checkpoint-damaged", message, {
      hint: "The fleet still uses its former store. Take a new checkpoint with `patina checkpoint create`, or restore that cluster if its agents wait, and run the command again.",
    });
  }
}

/** Has an agent carry out one step of the move. After `check`, `probe` is the key of the object that it wrote. */
async function step(
  { api }: RunningHost,
  name: "check" | "pause" | "switch",
  { url, ring }: StoreAccess,
): Promise<{ probe?: string | undefined }> {
  const body = { step: name, store: url, ...(ring === undefined ? {} : { key: textOfKeyRing(ring) }) };
  return new PatinaClient(api, { timeoutMs: STEP_WITHIN_MS }).call(API.stepStoreMove, { body });
}

function clustersOf({ regions }: Fleet): string[] {
  return [GLOBAL_CLUSTER, ...Object.keys(regions)];
}
