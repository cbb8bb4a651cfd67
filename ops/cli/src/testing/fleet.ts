/** Starts a small fleet of real processes for tests, on free ports and in its own directory. */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { PatinaClient } from "@patina/api";
import { must } from "@patina/base";
import { freePorts } from "@patina/security/testing";
import { systemNow } from "@patina/system";
import type { FleetShape, PlacedAgent } from "../dev/layout.js";
import { LocalFleet } from "../dev/local-fleet.js";

export interface TestFleet {
  readonly fleet: LocalFleet;
  readonly dir: string;
  readonly agent: (name: string) => PlacedAgent;
  readonly client: (name: string) => PatinaClient;
  /** Runs the built `patina` command on this fleet. */
  readonly patina: (...args: readonly string[]) => Promise<CommandResult>;
  readonly stop: () => Promise<void>;
}

export interface CommandResult {
  readonly status: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Without a schedule, agents take no checkpoints on their own, so that a test knows every version that is written. */
export async function startTestFleet(
  regions: readonly string[],
  holdDownMs = 300,
  more: Partial<FleetShape> = {},
): Promise<TestFleet> {
  const dir = mkdtempSync(join(tmpdir(), "patina-fleet-"));
  const basePort = await freePorts(40);
  const usual = { agentsPerRegion: 3, globalAgents: 2, checkpointSchedule: "off" };
  const shape = { dir, regions, basePort, holdDownMs, ...usual, ...more };
  const fleet = await LocalFleet.start(shape, () => undefined);
  const agent = (name: string): PlacedAgent =>
    must(
      fleet.layout.agents.find((placed) => placed.name === name),
      name,
    );
  return {
    fleet,
    dir,
    agent,
    client: (name) => new PatinaClient(agent(name).api),
    patina: (...args) => runPatina([...args, "--fleet", join(dir, "fleet.json")]),
    stop: async () => {
      await fleet.stop();
      rmSync(dir, { recursive: true, force: true });
    },
  };
}

/** The built command. */
export const BIN = fileURLToPath(new URL("../../bin/patina.js", import.meta.url));

export async function runPatina(args: readonly string[], env: Environment = {}): Promise<CommandResult> {
  return runCommand(process.execPath, [BIN, ...args], env);
}

type Environment = Readonly<Record<string, string>>;

/** Rejects if the program cannot be started: an empty result would make the caller poll in vain. */
export async function runCommand(
  command: string,
  args: readonly string[],
  env: Environment = {},
): Promise<CommandResult> {
  return new Promise((resolve, reject) => {
    execFile(command, args, { env: { ...process.env, NO_COLOR: "1", ...env } }, (error, stdout, stderr) => {
      if (typeof error?.code === "string") reject(new Error(`cannot run ${command}`, { cause: error }));
      else resolve({ status: error === null ? 0 : Number(error.code ?? 1), stdout, stderr });
    });
  });
}

/**
 * Polls until the condition is met; the error names the condition. The pauses grow, since the processes it waits for need the
 * same cores.
 */
export async function until(what: string, condition: () => Promise<boolean>, withinMs = 20_000): Promise<void> {
  const deadline = systemNow().monotonicMs + withinMs;
  for (let pauseMs = 20; !(await condition()); pauseMs = Math.min(pauseMs * 1.3, 250)) {
    if (systemNow().monotonicMs > deadline) throw new Error(`not within ${withinMs} ms: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
}
