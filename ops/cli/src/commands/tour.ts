/**
 * Implements `patina tour`, a self-checking demonstration on a real fleet in a temporary directory. It times each step,
 * and exits with 0 if all succeed:
 *
 * 1. Load sample machines, and look up where one app runs.
 * 2. Kill one agent of `iad`, write without it, and let it catch up.
 * 3. Take a checkpoint of `iad`, delete all the region's data, and resolve the app from the other regions.
 * 4. Restore `iad`, and check that its digest and the app's placement are the same as before.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PatinaClient } from "@patina/api/client";
import { AppError, must } from "@patina/base";
import { API } from "@patina/contract";
import { digestsOf, findRegionAgent, findRouter, doAllDigestsMatch, waitUntilConsistent } from "@patina/operator";
import { restoreCluster } from "@patina/restore";
import { systemNow } from "@patina/system";
import type { Command } from "commander";
import { pc } from "../colours.ts";
import { storeOwnershipEvidence } from "../contexts/claimant.ts";
import { DEFAULT_SHAPE } from "../dev/layout.ts";
import { LocalFleet } from "../dev/local-fleet.ts";
import { printText, seconds } from "../output.ts";
import { Loader, startJobs } from "../workload/loader.ts";
import { sampleFleet } from "../workload/sample.ts";

const MACHINES = 1200;
const SETTLE_WITHIN_MS = 60_000;
const REGION = "iad";

export function addTour(program: Command): void {
  program
    .command("tour")
    .option("--base-port <port>", "the first port to use", "7300")
    .action(async ({ basePort }: { basePort: string }) => {
      const dir = mkdtempSync(join(tmpdir(), "patina-tour-"));
      try {
        await new Tour(dir, Number(basePort)).run();
      } finally {
        rmSync(dir, { recursive: true, force: true });
      }
    });
}

/** A router's answer to "where does this app run?". A region's `grade` is `live` if the region itself has answered. */
interface Placement {
  readonly result: string;
  readonly regions: readonly {
    readonly region: string;
    readonly grade: string;
    readonly instances: readonly unknown[];
  }[];
}

class Tour {
  readonly #dir: string;
  readonly #basePort: number;
  readonly #began = systemNow().monotonicMs;
  #stepNumber = 0;

  constructor(dir: string, basePort: number) {
    this.#dir = dir;
    this.#basePort = basePort;
  }

  async run(): Promise<void> {
    const shape = { ...DEFAULT_SHAPE, dir: this.#dir, basePort: this.#basePort, holdDownMs: undefined };
    const fleet = await this.#timedStep("start three regions of three agents and a global tier of three", () =>
      LocalFleet.start(shape, () => undefined),
    );
    try {
      await this.#steps(fleet);
    } finally {
      await this.#timedStep("stop everything", () => fleet.stop());
    }
    printText(
      pc.green(`the tour is over after ${seconds(systemNow().monotonicMs - this.#began)}: every step succeeded\n`),
    );
  }

  async #steps(fleet: LocalFleet): Promise<void> {
    const { fleet: topology } = fleet.layout;
    const app = await this.#load(fleet);
    const before = await this.#resolve(fleet, app, "resolve an app through the global index");
    await this.#surviveAgentCrash(fleet);
    const digest = await this.#agreedDigest(fleet);
    const manifest = await this.#timedStep(`take a checkpoint of ${REGION}`, async () => {
      const client = await findRegionAgent(topology, REGION);
      return client.call(API.createCheckpoint, { timeoutMs: 120_000 });
    });
    check(manifest.digest === digest, "the checkpoint has the digest of the region");
    await this.#destroyRegion(fleet);
    await this.#resolveDuringOutage(fleet, app);
    const restored = await this.#timedStep(`restore ${REGION} from the checkpoint, as a new generation`, async () => {
      return restoreCluster({
        fleet: topology,
        cluster: REGION,
        from: "latest",
        mode: "restore",
        reason: "restore",
        claimant: storeOwnershipEvidence(topology, REGION),
        onProgress: () => undefined,
        say: () => undefined,
      });
    });
    check(restored.digest === digest, "the restored digest is the one from before");
    check((await this.#agreedDigest(fleet)) === digest, "every restored agent has the digest from before");
    this.#printDetail(
      `digest before ${digest.slice(0, 16)}, after ${restored.digest.slice(0, 16)}, generation ${restored.generation}`,
    );
    const after = await this.#resolve(fleet, app, "resolve the app again");
    check(regionsText(after) === regionsText(before), "the app runs in the same regions, with as many machines");
  }

  /** Loads the sample machines, and returns the name of an app to resolve. */
  async #load(fleet: LocalFleet): Promise<string> {
    const { fleet: topology } = fleet.layout;
    const machines = sampleFleet(MACHINES);
    await this.#timedStep(`write ${machines.length} machines, each through a worker of its region`, () =>
      new Loader(topology).write(startJobs(machines, Object.keys(topology.regions))),
    );
    await this.#timedStep("wait until every agent and the index agree", async () => {
      const wrong = await waitUntilConsistent(topology, await findRouter(topology), SETTLE_WITHIN_MS);
      check(wrong === undefined, wrong ?? "");
    });
    return must(machines[0], "a machine").app;
  }

  /** Resolves the app as a step called `what`, and waits for a live answer from every region except `lostRegion`. */
  async #resolve(fleet: LocalFleet, app: string, what: string, lostRegion?: string): Promise<Placement> {
    const router = await findRouter(fleet.layout.fleet);
    const ask = async (): Promise<Placement> =>
      router.call(API.getPlacement, { path: { app }, query: { near: REGION } });
    const placement = await this.#timedStep(what, async () => {
      let last: Placement | undefined;
      // On a busy computer a region may answer late, or from an agent that is still catching up.
      await until(`every region of ${app} answers`, async () => {
        last = await ask();
        return last.regions.every(({ region, grade }) => grade === "live" || region === lostRegion);
      });
      return must(last, "a placement");
    });
    check(placement.result === "found", `${app} is found`);
    this.#printDetail(`${app}: ${regionsText(placement)}`);
    return placement;
  }

  async #surviveAgentCrash(fleet: LocalFleet): Promise<void> {
    const [victim, writer, reader] = fleet.layout.agents.filter(({ cluster }) => cluster === REGION);
    const name = must(victim, "an agent").name;
    await this.#timedStep(`kill -9 ${name}`, () => fleet.supervisor.kill(name));
    await this.#timedStep("write on one survivor and read it on the other", async () => {
      const sql = "INSERT INTO machines (id, app, state) VALUES ('tour-1', 'tour', 'started')";
      await new PatinaClient(must(writer, "an agent").api).transact([sql]);
      const client = new PatinaClient(must(reader, "an agent").api);
      await until("the write is readable on the other agent", async () => {
        const { rows } = await client.query("SELECT 1 FROM machines WHERE id = 'tour-1'");
        return rows.length === 1;
      });
    });
    await this.#timedStep(`start ${name} again and wait until it has caught up`, async () => {
      fleet.supervisor.start(name);
      await fleet.supervisor.waitUntilAllReady();
      const { fleet: topology } = fleet.layout;
      await until("the region is equal", async () =>
        doAllDigestsMatch(await digestsOf(REGION, must(topology.regions[REGION], REGION))),
      );
    });
  }

  async #destroyRegion(fleet: LocalFleet): Promise<void> {
    const agents = fleet.layout.agents.filter(({ cluster }) => cluster === REGION);
    await this.#timedStep(`kill every agent of ${REGION} and delete their data directories`, async () => {
      await Promise.all(agents.map(({ name }) => fleet.supervisor.kill(name)));
      for (const { node_dir: nodeDir } of agents) rmSync(nodeDir, { recursive: true });
    });
  }

  async #resolveDuringOutage(fleet: LocalFleet, app: string): Promise<void> {
    const placement = await this.#resolve(
      fleet,
      app,
      `resolve it with ${REGION} gone: the other regions answer`,
      REGION,
    );
    const others = placement.regions.filter(({ region }) => region !== REGION);
    check(
      others.every(({ grade }) => grade === "live"),
      "the other regions answer for themselves",
    );
    const lost = placement.regions.find(({ region }) => region === REGION);
    check(lost?.grade !== "live", `${REGION} is not claimed to be alive`);
  }

  /** Waits until all agents of the region have the same digest, and returns it. */
  async #agreedDigest(fleet: LocalFleet): Promise<string> {
    const agents = must(fleet.layout.fleet.regions[REGION], REGION);
    await until("the region's digests are equal", async () => doAllDigestsMatch(await digestsOf(REGION, agents)));
    const [first] = await digestsOf(REGION, agents);
    return must(first?.digest, "a digest");
  }

  async #timedStep<T>(what: string, work: () => Promise<T>): Promise<T> {
    const began = systemNow().monotonicMs;
    printText(`${String(++this.#stepNumber).padStart(2)}. ${what} `);
    const result = await work().catch((thrown: unknown) => {
      printText(`${pc.red("failed")}\n`);
      throw thrown;
    });
    printText(`${pc.dim(`(${seconds(systemNow().monotonicMs - began)})`)}\n`);
    return result;
  }

  #printDetail(text: string): void {
    printText(`    ${pc.dim(text)}\n`);
  }
}

function regionsText({ regions }: Placement): string {
  const parts = regions.map(({ region, grade, instances }) => `${region} ${grade} with ${instances.length} machines`);
  return parts.sort().join(", ");
}

function check(condition: boolean, what: string): void {
  if (!condition) throw new AppError("divergence", `the tour expected that ${what}`);
}

async function until(what: string, condition: () => Promise<boolean>, withinMs = SETTLE_WITHIN_MS): Promise<void> {
  const began = systemNow().monotonicMs;
  while (!(await condition())) {
    check(systemNow().monotonicMs - began < withinMs, `${what} within ${seconds(withinMs)}`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}
