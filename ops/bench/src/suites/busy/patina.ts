/** A region of two workers and a router, as `patina fleet add` sets them up, with the DNS turned on. The worker in charge is asked. */
import { createHash } from "node:crypto";
import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { constants, setPriority } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { must, type Rng } from "@patina/base";
import {
  DNS_DOMAIN,
  Fleet,
  type FleetOptions,
  type Host,
  NO_CREDENTIALS,
  succeeds,
  until,
  untilEqual,
  withTracedSyncs,
} from "@patina/testkit";
import { askedWhile, type Pace } from "../../load/steady-questions.ts";
import { MachinePuts } from "../../machine-puts.ts";
import { cpuMsOf } from "../../meters/process-tree.ts";
import { untilQuiet } from "../../meters/quiet.ts";
import { configText } from "../../subjects/machines.ts";
import { endpointsPath } from "../resolve/apps.ts";
import { askedApps, type Case, machineOf, writeSteadily, WRITES_A_SECOND } from "./cases.ts";
import type { Outcome } from "./suite.ts";

const ROWS_PER_TRANSACTION = 1000;
const BULK_TRANSACTIONS_A_SECOND = 6;
const WITHIN_MS = 300_000;

export interface PatinaOptions {
  /** The directory of an earlier release; undefined for today's programs. */
  readonly release: string | undefined;
  readonly rows: number;
  readonly rng: Rng;
}

export function busyFleet(release: string | undefined, workers = 2): FleetOptions {
  const settings = () => ({ ...NO_CREDENTIALS, consul: undefined, prometheus: undefined });
  const made = release === undefined ? {} : { release, madeBy: release };
  return { network: "bare", hosts: { global: 1, iad: workers }, machines: 0, settings, ...made };
}

export async function runPatina(cases: readonly Case[], options: PatinaOptions): Promise<Map<Case, Outcome>> {
  return Fleet.with(busyFleet(options.release), async (fleet) => {
    const region = await BusyRegion.fill(fleet, options);
    const outcomes = new Map<Case, Outcome>();
    for (const it of cases) outcomes.set(it, await region.play(it));
    return outcomes;
  });
}

export class BusyRegion {
  readonly #fleet: Fleet;
  readonly #options: PatinaOptions;
  readonly #asked: Host;
  readonly #peer: Host;
  readonly #command: Host["command"];
  #syncMs = 0;
  #rows: number;

  private constructor(fleet: Fleet, options: PatinaOptions, asked: Host, peer: Host) {
    [this.#fleet, this.#options, this.#asked, this.#peer] = [fleet, options, asked, peer];
    [this.#command, this.#rows] = [asked.command, options.rows];
  }

  static async fill(fleet: Fleet, options: PatinaOptions): Promise<BusyRegion> {
    const named = fleet.hosts("iad").map(async (host) => ({
      host,
      node: (await host.client.request<{ self: { nodeId: string } }>("/v1/members")).self.nodeId,
    }));
    const [first, second] = (await Promise.all(named)).sort((a, b) => (a.node < b.node ? -1 : 1));
    const region = new BusyRegion(fleet, options, must(first, "a worker").host, must(second, "a peer").host);
    // Each worker owns every second block of rows.
    for (let from = 0; from < options.rows; from += ROWS_PER_TRANSACTION) {
      const host = (from / ROWS_PER_TRANSACTION) % 2 === 0 ? region.#asked : region.#peer;
      await host.client.request("/v1/tables/machines/rows", { method: "PUT", body: region.#block(from, host) });
    }
    await untilEqual(fleet.hosts("iad"), WITHIN_MS);
    for (const other of [region.#peer, ...fleet.hosts("global")]) giveIdleTime(other);
    return region;
  }

  get asked(): Host {
    return this.#asked;
  }

  async untilQuiet(): Promise<void> {
    await untilQuiet(() => cpuMsOf(...this.#fleet.hosts().flatMap((host) => (host.isRunning ? host.pid : []))));
  }

  /** Transactions with new machines of this worker, in new apps. */
  newBlocks(count: number, host: Host): object[][] {
    const from = this.#rows;
    this.#rows += count * ROWS_PER_TRANSACTION;
    return Array.from({ length: count }, (_, n) => this.#block(from + n * ROWS_PER_TRANSACTION, host));
  }

  async play(it: Case): Promise<Outcome> {
    await this.setDisk(it.syncMs);
    const work = await this.prepare(it);
    await this.untilQuiet();
    return this.askWhile(work);
  }

  async askWhile(work: () => Promise<number[] | void>, pace: Pace = {}): Promise<Outcome> {
    const asked = this.#asked;
    const questions = {
      dns: { address: asked.dns, names: askedApps.map((app) => `${app}.${DNS_DOMAIN}`) },
      http: { url: asked.plainApi, paths: askedApps.map(endpointsPath) },
    };
    let writes: number[] | void = undefined;
    const latencies = await askedWhile({ ...questions, ...pace }, async () => (writes = await work()));
    return { ...latencies, writes: writes ?? [] };
  }

  async prepare({ work, seconds }: Pick<Case, "work" | "seconds">): Promise<() => Promise<number[] | void>> {
    switch (work) {
      case "none":
        return async () => delay(seconds * 1000);
      case "writes here":
        return async () => this.#change(this.#asked, seconds);
      case "writes at a peer":
        return async () => this.#change(this.#peer, seconds);
      case "bulk load":
        return this.#prepareLoad(seconds);
      case "bases":
        return async () => {
          for (const untilMs = performance.now() + seconds * 1000; performance.now() < untilMs;)
            await this.#asked.client.request("/v1/checkpoints", { method: "POST", timeoutMs: WITHIN_MS });
        };
      case "new member":
        return this.#prepareMember();
    }
  }

  /** Changes machines of this worker in all apps, also the asked ones. */
  async #change(host: Host, seconds: number): Promise<number[]> {
    const { rows, rng } = this.#options;
    const offset = host === this.#asked ? 0 : ROWS_PER_TRANSACTION;
    const ownRow = (): number =>
      rng.below(rows / 2 / ROWS_PER_TRANSACTION) * 2 * ROWS_PER_TRANSACTION + offset + rng.below(ROWS_PER_TRANSACTION);
    return writeSteadily(new MachinePuts(host.plainApi), { perSecond: WRITES_A_SECOND, seconds }, () =>
      this.#row(ownRow(), host),
    );
  }

  #prepareLoad(seconds: number): () => Promise<void> {
    const pace = { perSecond: BULK_TRANSACTIONS_A_SECOND, seconds };
    const blocks = this.newBlocks(pace.perSecond * seconds, this.#peer);
    return async () => {
      const writes = await writeSteadily(new MachinePuts(this.#peer.plainApi), pace, (n) => must(blocks[n], "a block"));
      if (writes.includes(Infinity)) throw new Error("a transaction of the bulk load has failed");
    };
  }

  async #prepareMember(): Promise<() => Promise<void>> {
    const { release } = this.#options;
    const member = await this.#fleet.install("iad", release === undefined ? {} : { release });
    member.configure({ "gossip.seeds": [this.#asked.gossip], checkpoint: undefined }); // It would restore itself from the store.
    await this.#peer.stop();
    return async () => {
      member.launch();
      giveIdleTime(member);
      await untilReady(member);
    };
  }

  async setDisk(syncMs: number): Promise<void> {
    if (syncMs === this.#syncMs) return;
    const host = this.#asked;
    await host.kill(); // A stop would take long on a slow disk.
    host.command = syncMs === 0 ? this.#command : withTracedSyncs(this.#command, join(host.dir, "syncs"), syncMs);
    host.launch();
    await untilReady(host);
    this.#syncMs = syncMs;
  }

  #block(from: number, host: Host): object[] {
    return Array.from({ length: ROWS_PER_TRANSACTION }, (_, n) => this.#row(from + n, host));
  }

  /** Keys are random, as those of platforms are. */
  #row(n: number, { name }: Host): object {
    const id = createHash("md5").update(String(n)).digest("hex").slice(0, 14);
    return { ...machineOf(n), id, worker: name, state: "started", meta: configText(this.#options.rng) };
  }
}

/** The kit's own wait is too short for a slow disk. */
async function untilReady(host: Host): Promise<void> {
  await until(`${host.name} is ready`, async () => succeeds(host.client.request("/readyz")), WITHIN_MS);
}

/** In a fleet, the other agents have processors of their own. Later threads inherit the priority. */
function giveIdleTime({ pid }: Host): void {
  // Each agent has a session of its own, and Linux may share the processors among sessions first.
  if (existsSync(`/proc/${pid}/autogroup`))
    writeFileSync(`/proc/${pid}/autogroup`, `${constants.priority.PRIORITY_LOW}`);
  for (const thread of readdirSync(`/proc/${pid}/task`)) setPriority(Number(thread), constants.priority.PRIORITY_LOW);
}
