/** Runs commands and other programs, and collects what they print. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { constants } from "node:os";
import { join } from "node:path";
import type { Role } from "@patina/security";
import { expectThat } from "../until.ts";
import { agentCommand, CHECKOUT, patinaIn } from "./programs.ts";

/** Variables besides those of this process. `undefined` takes one away. */
export type Environment = Readonly<Record<string, string | undefined>>;

export interface CommandResult {
  /** As in a shell: 128 and the signal's number, if a signal has ended it. */
  readonly status: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface Started {
  /** Everything that it has printed so far. */
  readonly output: () => string;
  /** Rejects if the program cannot be started: an empty result would make the caller poll in vain. */
  readonly ended: Promise<CommandResult>;
  /** Sends SIGKILL, or the given signal, and waits for the end. */
  readonly stop: (signal?: NodeJS.Signals) => Promise<void>;
}

const SIGNALLED = 128;

/** Its standard input has `input`, or stays open without it. */
export function startProgram(program: string, args: readonly string[], env: Environment = {}, input?: string): Started {
  const child = spawn(program, args, { env: { ...process.env, NO_COLOR: "1", ...env } });
  // A program that ends before it has read its input tells why by its status.
  if (input !== undefined) child.stdin.on("error", () => undefined).end(input);
  const printed = { stdout: "", stderr: "" };
  let output = "";
  for (const stream of ["stdout", "stderr"] as const) {
    child[stream].setEncoding("utf8").on("data", (text: string) => {
      printed[stream] += text;
      output += text;
    });
  }
  const ended = new Promise<CommandResult>((resolve, reject) => {
    child.once("error", (cause) => reject(new Error(`cannot run ${program}`, { cause })));
    child.once("close", (status, signal) => {
      resolve({ status: status ?? SIGNALLED + constants.signals[signal ?? "SIGKILL"], ...printed });
    });
  });
  const stop = async (signal: NodeJS.Signals = "SIGKILL"): Promise<void> => {
    if (child.kill(signal)) await once(child, "exit"); // Its own children may keep the pipes open.
  };
  return { output: () => output, ended, stop };
}

export async function runCommand(
  program: string,
  args: readonly string[],
  env: Environment = {},
): Promise<CommandResult> {
  return startProgram(program, args, env).ended;
}

/**
 * Tests start Patina's programs hundreds of times. Their fleets need no further authorities, which take a third of a short
 * command's time to load, and Node 22 and later can keep compiled code.
 */
export const QUICK_START: Environment = {
  NODE_EXTRA_CA_CERTS: undefined,
  NODE_COMPILE_CACHE: join(CHECKOUT, "node_modules/.cache/compiled"),
};

export function startPatina(args: readonly string[], env: Environment = {}, release = CHECKOUT): Started {
  return startProgram(process.execPath, [patinaIn(release), ...args], { ...QUICK_START, ...env });
}

export async function runPatina(
  args: readonly string[],
  env: Environment = {},
  release = CHECKOUT,
): Promise<CommandResult> {
  return startPatina(args, env, release).ended;
}

/** For an agent that is expected to refuse its start. */
export async function runAgent(role: Role, config: string): Promise<CommandResult> {
  const [program, ...args] = agentCommand(role, config);
  return runCommand(program, args, QUICK_START);
}

/** The standard output of a command that must succeed. */
export async function outputOf(running: Promise<CommandResult>): Promise<string> {
  const { status, stdout, stderr } = await running;
  expectThat(status === 0, `a command ended with ${status}:\n${stderr}${stdout}`);
  return stdout;
}
