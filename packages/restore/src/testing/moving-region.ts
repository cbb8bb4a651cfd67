/** A region whose store is moved again and again, each time from the same state and against another process. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { type AgentStore, openStore, prepareDataDir } from "@patina/backup";
import { CLAIMANT, CLUSTER, MovableAgent, rowsIn } from "@patina/backup/testing";
import { must } from "@patina/base";
import { newKeyRing, type ObjectStore, openObjectStore, readKeyRing, textOfKeyRing } from "@patina/checkpoint";
import type { Fleet } from "@patina/operator";
import { newBytes } from "@patina/system";
import type { StoreAccess } from "../store/move-request.ts";
import { copyAndCommitMove, switchAgents } from "../store/move-store.ts";
import { RestorableRegion } from "./restorable-region.ts";
import { type Outcome, SteppedProcess, stepRequestsTo, type Stop } from "./stepped-process.ts";

export interface MoveKind {
  /** `fleet` moves a plain store as a whole. `cluster` moves one cluster out of an encrypted store, to a new key. */
  readonly of: "fleet" | "cluster";
  /** The command ignores a failed pause, so the agent may first hear of the move when it must switch. */
  readonly isPauseLost?: boolean;
}

/** `first` runs to its stop, and the other process to its own. Then they finish in the same order. */
export interface Schedule {
  readonly first: "move" | "rival";
  readonly move: Stop;
  readonly rival: Stop;
}

export interface Raced<T> {
  readonly outcome: Outcome<T>;
  readonly requests: { readonly move: readonly string[]; readonly rival: readonly string[] };
  /** Where the two processes waited for each other. */
  readonly description: string;
}

const ignore = (): void => undefined;

export class MovingRegion extends RestorableRegion {
  /** The fleet as a command sees it after the move, while no agent responds. */
  readonly fleetAfterMove: Fleet;
  readonly #kind: MoveKind;
  readonly #newBucket = openObjectStore(`${this.bucket.url}-new`, { wallMs: () => this.nowMs });
  readonly #to: StoreAccess;
  readonly #agent = new MovableAgent();
  readonly #hostsDir = join(this.dir, "hosts");
  readonly #saved = new Map<string, Uint8Array>();
  #api = "";
  #agentStore: AgentStore | undefined;
  /** How many writes of the agent are in progress. */
  #agentWrites = 0;

  constructor(kind: MoveKind) {
    super(kind.of === "fleet" ? "plain" : "encrypted");
    this.#kind = kind;
    this.#to = { url: this.#newBucket.url, ring: kind.of === "fleet" ? undefined : newKeyRing("encrypted", newBytes) };
    const { url, ring } = this.#to;
    const keyFile = join(this.dir, "new-key.json");
    if (ring !== undefined) writeFileSync(keyFile, textOfKeyRing(ring), { mode: 0o600 });
    const key = ring === undefined ? {} : { checkpoint_key_file: keyFile };
    this.fleetAfterMove = { regions: { [CLUSTER]: [] }, global: [], checkpoints: url, ...key };
    stepRequestsTo(this.bucket, "old");
    stepRequestsTo(this.#newBucket, "new");
  }

  /** The agent of the latest race. */
  get agentStore(): AgentStore {
    return must(this.#agentStore, "a race");
  }

  /** Makes the present content of the store the beginning of every race. */
  async prepare(): Promise<void> {
    for (const key of await this.keysAt("")) this.#saved.set(key, must(await this.bucket.get(key), key));
    this.#api = await this.#agent.listen();
  }

  /** Throws unless the move succeeds, and the agent then uses the new store. */
  async race<T>(work: (agent: AgentStore) => Promise<T>, schedule: Schedule): Promise<Raced<T>> {
    await this.#reset();
    const move = new SteppedProcess(async () => this.#move());
    const rival: SteppedProcess<T> = new SteppedProcess(async () => work(agent));
    const location = { store: this.bucket.url, keyFile: this.keyFile };
    const agent = await this.#agent.start(join(this.#hostsDir, "agent"), location, async (step, perform) => {
      await move.admit(`${step} agent`);
      return step === "pause" ? this.#pause(perform, rival) : perform();
    });
    this.#agentStore = agent;
    this.#countWritesOf(agent);
    const processes = { move, rival };
    const order = schedule.first === "move" ? (["move", "rival"] as const) : (["rival", "move"] as const);
    const stops: string[] = [];
    for (const name of order) {
      await processes[name].runTo(schedule[name]);
      const { pending, requests } = processes[name];
      stops.push(`the ${name} ${pending[0] === undefined ? "ends" : `waits at #${requests.length}, ${pending[0]}`}`);
    }
    for (const name of order) await processes[name].finish();
    const [moved, description] = [await move.finish(), stops.join("; ")];
    if ("thrown" in moved) throw new Error(`the move has failed: ${description}`, { cause: moved.thrown });
    if (agent.location.store !== this.#to.url) throw new Error(`the agent has not switched: ${description}`);
    return { outcome: await rival.finish(), requests: { move: move.requests, rival: rival.requests }, description };
  }

  async openNewStore(): Promise<ObjectStore> {
    return openStore({ store: this.#to.url, ring: this.#to.ring, cluster: CLUSTER });
  }

  /** What a host with an empty disk gets from the new store. */
  async hostAfterMove(): Promise<{ generation: number; rows: string[] }> {
    const start = await this.startOf(join(this.#hostsDir, "empty"));
    rmSync(start.nodeDir, { recursive: true, force: true });
    const generation = await prepareDataDir({ ...start, objects: await this.openNewStore() });
    return { generation, rows: rowsIn(start.nodeDir) };
  }

  override async close(): Promise<void> {
    this.#agent.close();
    await empty(this.#newBucket);
    await super.close();
  }

  async #reset(): Promise<void> {
    rmSync(this.#hostsDir, { recursive: true, force: true });
    for (const bucket of [this.bucket, this.#newBucket]) await empty(bucket);
    for (const [key, bytes] of this.#saved) await this.bucket.putIfAbsent(key, bytes);
  }

  async #move(): Promise<void> {
    const fleet = { regions: { [CLUSTER]: [{ name: "agent", api: this.#api }] }, global: [] };
    const cluster = this.#kind.of === "cluster" ? CLUSTER : undefined;
    const from = {
      url: this.bucket.url,
      ring: this.keyFile === undefined ? undefined : await readKeyRing(this.keyFile),
    };
    const others = { separate: [], retired: [], claimantOf: () => CLAIMANT };
    await copyAndCommitMove({ fleet, cluster, from, to: this.#to, ...others, isForced: false, say: ignore });
    await switchAgents(fleet, this.#to, cluster);
  }

  /** A pause waits for the agent's writes. If it does not end by itself, the rival must finish its write. */
  async #pause(perform: () => Promise<object>, rival: SteppedProcess<unknown>): Promise<object> {
    if (this.#kind.isPauseLost === true) throw new Error("the request is lost");
    const paused = perform();
    const isWaiting = async (): Promise<boolean> => (await Promise.race([paused, yieldToEventLoop(true)])) === true;
    while ((await isWaiting()) && this.#agentWrites > 0) await rival.runTo(() => true);
    return paused;
  }

  #countWritesOf({ objects }: AgentStore): void {
    const put = objects.putIfAbsent.bind(objects);
    objects.putIfAbsent = async (key, bytes) => {
      this.#agentWrites++;
      return put(key, bytes).finally(() => this.#agentWrites--);
    };
  }
}

async function empty(bucket: ObjectStore): Promise<void> {
  for (const { key } of await bucket.list("")) await bucket.delete(key);
}
