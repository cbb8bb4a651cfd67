/**
 * Envoy and two gRPC clients in iad follow 40 machines in two regions, with the guide's configurations. A machine that should have no
 * traffic any more answers `retired`: a closed port would let the clients hide a list that is too old.
 */
import { missingPrograms, skipBecause } from "@patina/base/testing";
import { freePorts } from "@patina/security/testing";
import {
  type Fleet,
  type Host,
  hostNameOf,
  outputOf,
  serveBoth,
  type Started,
  startEnvoy,
  SteadyRequests,
  until,
} from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { hasPythonGrpc, startGrpcCaller } from "../testing/grpc-callers.ts";

const GRACE_MS = 10_000;
const WITHIN_MS = 90_000;
/** After a step, each client must get so many answers in a row from the right machines. */
const IN_A_ROW = 100;
const LACKING = [...missingPrograms(["envoy"]), ...(hasPythonGrpc() ? [] : ["grpcio for python3"])];

interface Machine {
  readonly ip: string;
  readonly worker: Host;
  retiredMs: number;
  close: () => void;
}

interface Client {
  readonly name: string;
  /** For each request so far: the machine's address, `retired`, or `failed` with the reason. */
  readonly answers: () => string[];
}

let fleet: Fleet;
let port: number;
const all: Machine[] = [];
/** By the id of its row. */
const listed = new Map<string, Machine>();
const clients: Client[] = [];
const programs: Started[] = [];
let requests: SteadyRequests | undefined;

const inRegion = (region: string): Machine[] => [...listed.values()].filter(({ worker }) => worker.cluster === region);
const patina = async (...args: string[]): Promise<string> => outputOf(fleet.patina(...args));

async function serve(machine: Machine): Promise<void> {
  machine.close = await serveBoth(machine.ip, port, () =>
    performance.now() > machine.retiredMs ? "retired" : machine.ip,
  );
}

/** Gives ten rows of a worker new machines. Every fifth has a host name. */
async function deploy(worker: Host): Promise<void> {
  const old = [...listed.values()].filter((machine) => machine.worker === worker);
  const rows = Array.from({ length: 10 }, async (_, n) => {
    const machine = { ip: `127.0.30.${all.length + 1}`, worker, retiredMs: Infinity, close: () => undefined };
    const id = `${worker.name}-${n}`;
    all.push(machine);
    listed.set(id, machine);
    await serve(machine);
    const address = `${n % 5 === 0 ? hostNameOf("machine", machine.ip) : machine.ip}:${port}`;
    return { id, app: "web", worker: worker.name, state: "started", address };
  });
  await worker.client.request("/v1/tables/machines/rows", { method: "PUT", body: await Promise.all(rows) });
  for (const machine of old) machine.retiredMs = performance.now() + GRACE_MS;
}

/** Waits until each client uses all of these machines and no other. */
async function untilUsed(machines: readonly Machine[]): Promise<void> {
  const wanted = machines
    .map(({ ip }) => ip)
    .sort()
    .join();
  await Promise.all(
    clients.map(async ({ name, answers }) => {
      const from = answers().length;
      const used = (): string => [...new Set(answers().slice(-IN_A_ROW))].sort().join();
      const isRight = (): boolean => answers().length >= from + IN_A_ROW && used() === wanted;
      await until(() => `${name} uses ${wanted}, not ${used()}`, isRight, WITHIN_MS);
    }),
  );
}

/** By client, its different answers during the work that `isRight` does not accept. */
async function wrongDuring(isRight: (answer: string) => boolean, work: () => Promise<void>): Promise<string[]> {
  const from = clients.map(({ answers }) => answers().length);
  await work();
  return clients.flatMap(({ name, answers }, at) => {
    const during = answers().slice(from[at]);
    const wrong = during.filter((answer) => !isRight(answer));
    console.log(`${name}: ${during.length} requests, ${wrong.length} wrong`);
    return [...new Set(wrong)].map((answer) => `${name}: ${answer}`);
  });
}

const isServed = (answer: string): boolean => answer.startsWith("127.");

async function startCaller(language: "node" | "python", agent: Host): Promise<void> {
  const caller = await startGrpcCaller(fleet, language, agent);
  programs.push(caller);
  clients.push({ name: `gRPC for ${language}`, answers: () => caller.output().split("\n").slice(0, -1) });
}

async function startProxy(agent: Host): Promise<void> {
  const envoy = await startEnvoy(fleet, agent, "iad");
  programs.push(envoy);
  const isUp = async (): Promise<boolean> => (await fetch(envoy.entrance.url).catch(() => undefined))?.ok === true;
  await until(() => `Envoy serves: ${envoy.output()}`, isUp, WITHIN_MS);
  const answers: string[] = [];
  requests = new SteadyRequests(envoy.entrance, (answer) => answers.push(answer));
  clients.push({ name: "Envoy", answers: () => answers });
}

describe(
  "Envoy and gRPC",
  skipBecause(LACKING.length === 0 ? undefined : `not installed: ${LACKING.join(", ")}`),
  () => {
    beforeAll(async () => {
      const settings = ({ xds: address, name }: Host) => ({
        "checkpoint.schedule": "off",
        xds: { address, anonymous: name === "fra-1" ? "read" : "none" },
      });
      fleet = await startQuietFleet({ global: 1, iad: 2, fra: 2 }, {}, { settings });
      port = await freePorts(1);
      for (const worker of fleet.workers) await deploy(worker);
      await startProxy(fleet.host("global-1"));
      await startCaller("node", fleet.host("fra-1"));
      await startCaller("python", fleet.host("global-1"));
      await untilUsed(inRegion("iad"));
    });

    afterAll(async () => {
      await requests?.stop();
      await Promise.all(programs.map(async ({ stop }) => stop()));
      for (const { close } of all) close();
      await fleet.stop();
    });

    test("lose no request in deploys", async () => {
      const wrong = await wrongDuring(isServed, async () => {
        for (const worker of fleet.workers) {
          await deploy(worker);
          await untilUsed(inRegion("iad"));
        }
        await Promise.all(fleet.workers.map(deploy));
        const overMs = performance.now() + GRACE_MS;
        while (performance.now() < overMs) await untilUsed(inRegion("iad"));
      });
      expect(wrong).toEqual([]);
    });

    test("lose no request in drains of a worker and of their region", async () => {
      const wrong = await wrongDuring(isServed, async () => {
        await patina("workers", "drain", "iad-2");
        await untilUsed(inRegion("iad").filter(({ worker }) => worker.name === "iad-1"));
        await patina("workers", "resume", "iad-2");
        await patina("region", "drain", "--region", "iad");
        await untilUsed(inRegion("fra"));
        await patina("region", "resume", "--region", "iad");
        await untilUsed(inRegion("iad"));
      });
      expect(wrong).toEqual([]);
    });

    test("stay with their machines while all agents restart", async () => {
      const isNear = (answer: string): boolean =>
        all.some(({ ip, worker }) => ip === answer && worker.cluster === "iad");
      const wrong = await wrongDuring(isNear, async () => {
        await fleet.killAgents();
        await untilUsed(inRegion("iad"));
        // The clients' agents return first, and know only the far region then.
        for (const cluster of ["global", "fra"]) await fleet.startAgents(cluster);
        for (const [name, count] of [
          ["global-1", 2],
          ["fra-1", 1],
        ] as const)
          await until(
            `${name} has its clients`,
            async () => (await fleet.host(name).metric("patina_xds_clients")) === count,
            WITHIN_MS,
          );
        await fleet.startAgents("iad");
        await untilUsed(inRegion("iad"));
        await deploy(fleet.host("iad-1"));
        await untilUsed(inRegion("iad"));
      });
      expect(wrong).toEqual([]);
    });

    test("fail over when their region is lost, and return with it", async () => {
      await wrongDuring(isServed, async () => {
        for (const { close } of inRegion("iad")) close();
        await fleet.killAgents("iad");
        await untilUsed(inRegion("fra"));
      });
      const wrong = await wrongDuring(isServed, async () => {
        await Promise.all([...inRegion("iad").map(serve), fleet.startAgents("iad")]);
        await untilUsed(inRegion("iad"));
      });
      expect(wrong).toEqual([]);
      for (const name of ["global-1", "fra-1"]) expect(fleet.host(name).log()).not.toContain("has refused an update");
    });
  },
);
