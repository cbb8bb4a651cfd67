/** How soon all lists of a secured fleet agree after a drain, a registrar's death and a worker's death. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { Fleet, type Machine, Observer, PATINA, startProgram, until } from "@patina/testkit";
import { figure } from "../report.ts";
import type { Suite } from "./suite.ts";

const ROUNDS = 5;
/** The pause between the observer's questions, and so the resolution of the figures. */
const EVERY_MS = 100;
const WITHIN_MS = 60_000;

export const drainSuite: Suite = async () => {
  const fleet = await Fleet.start({ machines: 10 });
  try {
    const worker = fleet.host("iad-3");
    const observer = await Observer.start(fleet, { at: (host) => host !== worker, everyMs: EVERY_MS });
    const rounds = async (machines: Machine[], end: () => Promise<unknown>, mend: () => Promise<unknown>) => {
      const values: number[] = [];
      while (values.length < ROUNDS) {
        const beganMs = performance.now();
        fleet.machines.die(machines);
        await end();
        await observer.untilRight(WITHIN_MS);
        values.push((performance.now() - beganMs) / 1000);
        await mend();
        fleet.machines.revive(machines);
        await observer.untilRight(WITHIN_MS);
      }
      return values;
    };
    const own = fleet.machines.running().filter((it) => it.worker === worker);
    const order = (verb: string) => async () =>
      fleet.client("iad-1").request(`/v1/workers/iad-3/${verb}`, { method: "POST" });
    const drained = await rounds(own, order("drain"), order("resume"));
    const killed = await rounds(
      own,
      async () => worker.kill(),
      async () => worker.start(),
    );
    const registrar = await startRegistrar(fleet);
    const silent = await rounds([registrar.machine], registrar.stop, registrar.start);
    return [
      figure({ name: "a drain → all lists agree", unit: "s", values: drained }),
      figure({ name: "a worker is killed → all lists agree", unit: "s", values: killed }),
      figure({ name: "a registrar ends → all lists agree", unit: "s", values: silent }),
    ];
  } finally {
    await fleet.stop();
  }
};

async function startRegistrar(fleet: Fleet) {
  const [worker, dir] = [fleet.host("iad-1"), join(fleet.dir, "services")];
  const machine = must((await fleet.machines.start([{ app: "web", worker, id: "iad-1/file/a" }]))[0], "a machine");
  const [address, port] = machine.address.split(":");
  mkdirSync(dir);
  writeFileSync(
    join(dir, "a.json"),
    JSON.stringify({ service: { id: "a", name: "web", address, port: Number(port) } }),
  );
  const launch = () =>
    startProgram(process.execPath, [PATINA, "register", "--agent", `unix:${worker.socket}`, "--services", dir]);
  const holdsLease = async (): Promise<boolean> =>
    (await worker.client.text("/v1/workers/iad-1")).includes('"file":"running"');
  let running = launch();
  await until("the registrar holds its lease", holdsLease, WITHIN_MS);
  fleet.stopped.addEventListener("abort", () => void running.stop());
  return { machine, stop: async () => running.stop(), start: async () => void (running = launch()) };
}
