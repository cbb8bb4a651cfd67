/**
 * Slips of a configuration that leave every agent ready: each agent has a checkpoint store of its own, two advertise one address, and one
 * names a seed that never answers.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { parse, stringify } from "smol-toml";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startTestFleet, type TestFleet, until } from "./testing/fleet.js";

const NOBODY = "127.0.0.1:9";
let running: TestFleet;

beforeAll(async () => {
  running = await startTestFleet(["iad"], 300, { checkpointSchedule: "* * * * * *" });
}, 90_000);

afterAll(async () => running.stop(), 60_000);

type Config = Record<"gossip" | "checkpoint", Record<string, unknown>>;

async function reconfigure(name: string, change: (config: Config) => void): Promise<void> {
  const { config: path } = running.agent(name);
  await running.fleet.supervisor.stop(name);
  const config = parse(readFileSync(path, "utf8")) as Config;
  change(config);
  writeFileSync(path, stringify(config));
  running.fleet.supervisor.start(name);
}

async function reported(name: string, words: string): Promise<void> {
  await until(
    `${name} reports: ${words}`,
    async () => {
      const answer = await fetch(`${running.agent(name).api}/readyz`).catch(() => undefined); // It may be starting.
      const { warnings = [] } = ((await answer?.json()) ?? {}) as { warnings?: string[] };
      return warnings.some((warning) => warning.includes(words));
    },
    120_000,
  );
  const metrics = await (await fetch(`${running.agent(name).api}/metrics`)).text();
  expect(metrics).toMatch(/^patina_setup_faults\{fault="[a-z-]+"\} 1$/m);
  expect(readFileSync(running.agent(name).log, "utf8")).toContain(words);
}

test(
  "a store that agents do not share, a shared address and a silent seed are reported",
  { timeout: 240_000 },
  async () => {
    const answer = await fetch(`${running.agent("iad-1").api}/readyz`);
    expect(await answer.json()).toEqual({ ready: true, reasons: [] });
    for (const name of ["iad-1", "iad-2", "iad-3"]) {
      await reconfigure(name, ({ checkpoint, gossip }) => {
        checkpoint["store"] = pathToFileURL(join(running.dir, `store-of-${name}`)).href;
        if (name === "iad-3") (gossip["seeds"] as string[]).push(NOBODY);
      });
    }
    await running.fleet.supervisor.ready();
    await reported("iad-3", `no answer from these seeds since the start: ${NOBODY}.`);
    await reported("iad-3", "all agents of a cluster need the same checkpoint.store");
    await reconfigure("iad-2", ({ gossip }) => (gossip["advertise"] = running.agent("iad-1").gossip));
    await reported("iad-2", `advertises this agent's address ${running.agent("iad-1").gossip}`);
  },
);
