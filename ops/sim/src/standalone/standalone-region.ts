/**
 * Plays episodes in a region without routers. In each, one worker suffers a fault while all workers deploy, and then an
 * agent is interrupted too. Every lookup is checked each second, and the region must settle after each episode.
 */
import { must, Rng, type RowWrite } from "@patina/base";
import { HostWorld, type SimHost } from "../hosts/host-world.ts";
import { StandaloneWorker } from "./standalone-worker.ts";
import { WriteHistory } from "./write-history.ts";

const FAULTS = ["full disk", "partition", "none"] as const;
const INTERRUPTIONS = ["restart", "power loss", "removal"] as const;

interface Episode {
  readonly fault: (typeof FAULTS)[number];
  readonly interruption: (typeof INTERRUPTIONS)[number];
  /** The positions of the two affected workers, which may be the same. */
  readonly faulty: number;
  readonly interrupted: number;
}

interface Played {
  readonly violations: readonly string[];
  readonly judgedCount: number;
}

/** The wait for a peer with newer data, and a margin. */
const READY_WITHIN_MS = 18_000;
const SETTLES_WITHIN_MS = 60_000;
const EPISODES_PER_SEED = 3;

export function episodesOf(seed: number, workers: number): Episode[] {
  const rng = new Rng(seed);
  const positions = Array.from({ length: workers }, (_, n) => n);
  const pick = <T>(items: readonly T[]): T => must(rng.pick(items), "a choice");
  return Array.from({ length: EPISODES_PER_SEED }, () => ({
    fault: pick(FAULTS),
    interruption: pick(INTERRUPTIONS),
    faulty: pick(positions),
    interrupted: pick(positions),
  }));
}

export async function playStandalone(seed: number, workers: number, episodes: readonly Episode[]): Promise<Played> {
  const world = new HostWorld(seed, 0);
  try {
    const history = new WriteHistory(world);
    const region = new StandaloneRegion(world, history, new Rng(seed));
    await region.found(workers);
    for (const episode of episodes) await region.play(episode);
    return { violations: [...history.violations.values()], judgedCount: history.judgedCount };
  } finally {
    world.close();
  }
}

class StandaloneRegion {
  readonly #world: HostWorld;
  readonly #history: WriteHistory;
  readonly #rng: Rng;
  /** The hosts that have not been removed. */
  #hosts: SimHost[] = [];
  readonly #running = new Map<SimHost, StandaloneWorker>();
  /** The deploys that await their outcome, by process and app. */
  readonly #pending = new Set<string>();
  #machineCount = 0;

  constructor(world: HostWorld, history: WriteHistory, rng: Rng) {
    [this.#world, this.#history, this.#rng] = [world, history, rng];
    world.onSecond = () => this.#running.forEach((worker) => history.check(worker));
  }

  async found(workers: number): Promise<void> {
    this.#hosts = Array.from({ length: workers }, () => this.#world.add(undefined, 0));
    for (const host of this.#hosts) this.#start(host);
    await this.#settle();
    for (const worker of this.#running.values()) this.#deploy(worker, "web");
    await this.#settle();
  }

  async play({ fault, interruption, ...positions }: Episode): Promise<void> {
    const hostAt = (position: number): SimHost => must(this.#hosts[position % this.#hosts.length], "a host");
    const [faulty, interrupted] = [hostAt(positions.faulty), hostAt(positions.interrupted)];
    this.#setFault(faulty, fault);
    await this.#deployAndWait();
    this.#running.delete(interrupted);
    this.#world.stop(interrupted, interruption !== "power loss");
    await this.#deployAndWait();

    const isRemoved = interruption === "removal" && this.#hosts.length > 1;
    if (!isRemoved) await this.#restart(interrupted);
    this.#setFault(faulty, "none");
    if (isRemoved) await this.#remove(interrupted);
    await this.#settle();
  }

  #setFault(host: SimHost, fault: Episode["fault"]): void {
    host.disk.refusesAll = fault === "full disk";
    if (host.side !== 0) this.#history.noteRewiring();
    host.side = fault === "partition" ? 1 : 0;
    this.#world.rewire();
  }

  /** A host's seeds are the hosts that were added before it, so the first host has none. */
  #start(host: SimHost): StandaloneWorker {
    this.#world.start(host, this.#world.hosts.slice(0, host.index));
    this.#history.noteRewiring();
    const worker = new StandaloneWorker(this.#world, host, this.#rng.fork());
    this.#running.set(host, worker);
    return worker;
  }

  async #restart(host: SimHost): Promise<void> {
    const { process } = this.#start(host);
    if (process.isReady && this.#hosts.length > 1)
      this.#history.violated("early", `${host.id} is ready before it has met a peer`);
    const isReady = await this.#runUntil(() => process.isReady, READY_WITHIN_MS);
    if (!isReady && host.disk.refusesAll !== true) this.#history.violated("ready", `${host.id} is still not ready`);
    await this.#deployAndWait();
  }

  async #remove(host: SimHost): Promise<void> {
    const [worker] = this.#running.values();
    const { process } = must(worker, "a survivor");
    const hasNoticed = (): boolean =>
      process
        .members()
        .every(
          ({ address, state }) =>
            (state === "alive") === (address !== host.address) || !this.#hosts.some((it) => it.address === address),
        );
    await this.#runUntil(hasNoticed, SETTLES_WITHIN_MS);
    await this.#deployAndWait();
    this.#hosts = this.#hosts.filter((it) => it !== host);
    this.#history.dropWritesOf(host);
    process.parts.lifeCycle
      .remove(host.worker)
      .catch((thrown: unknown) => this.#history.violated("removal", String(thrown)));
  }

  /** Each worker replaces its machine of `web`, and starts a new app. */
  async #deployAndWait(): Promise<void> {
    for (const worker of this.#running.values()) {
      this.#deploy(worker, "web");
      this.#deploy(worker, `app-${this.#machineCount}`);
    }
    await this.#world.run(this.#rng.between(6000, 12_000));
  }

  #deploy({ host: writer, process }: StandaloneWorker, app: string): void {
    // While an earlier deploy is deferred, this one would not know which machine it replaces.
    const key = `${writer.id}/${writer.life}/${app}`;
    if (!process.isReady || this.#pending.has(key)) return;
    this.#pending.add(key);
    const id = `${writer.id}${++this.#machineCount}`;
    const previous = this.#history.latest(app, writer);
    const rows: RowWrite[] = [
      { table: "machines", values: { id, app, worker: writer.worker, state: "started", address: `${id}:80` } },
    ];
    if (previous !== undefined) rows.push({ table: "machines", values: { id: previous.id }, deleted: true });
    void process.write({ kind: "rows", rows }).then(({ ok }) => {
      this.#pending.delete(key);
      if (ok) this.#history.add({ app, id, writer, atMs: this.#world.nowMs });
    });
  }

  async #settle(): Promise<void> {
    const isSettled = (): boolean => [...this.#running.values()].every((it) => this.#history.isSettled(it));
    if (!(await this.#runUntil(isSettled, SETTLES_WITHIN_MS)))
      this.#history.violated("settled", "some lists are still wrong, old or incomplete");
  }

  async #runUntil(isDone: () => boolean, withinMs: number): Promise<boolean> {
    for (let waitedMs = 0; waitedMs < withinMs; waitedMs += 1000) {
      await this.#world.run(1000);
      if (isDone()) return true;
    }
    return false;
  }
}
