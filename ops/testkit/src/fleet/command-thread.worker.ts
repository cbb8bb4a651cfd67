/** The thread of a `CommandThread`. It evaluates the entry point of `patina` once per request. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { parentPort } from "node:worker_threads";
import { resolveHostNames } from "../loopback/names.ts";
import type { CommandResult } from "../processes/commands.ts";
import { CHECKOUT, PATINA } from "../processes/programs.ts";
import type { CommandRequest } from "./command-thread.ts";

const MAIN = pathToFileURL(join(CHECKOUT, "ops/cli/bundle/main.js")).href;

let runs = 0;

async function run({ args, env }: CommandRequest): Promise<CommandResult> {
  const printed = { stdout: "", stderr: "" };
  for (const stream of ["stdout", "stderr"] as const) {
    process[stream].removeAllListeners("error"); // Each run adds a listener.
    process[stream].write = (chunk: string | Uint8Array): boolean => {
      printed[stream] += Buffer.from(chunk).toString();
      return true;
    };
  }
  for (const name of Object.keys(process.env)) delete process.env[name];
  for (const [name, value] of Object.entries(env)) if (value !== undefined) process.env[name] = value;
  process.argv = [process.execPath, PATINA, ...args];
  process.exitCode = 0;
  runs += 1;
  // A new URL makes Node evaluate the entry point again, while the modules that it imports stay loaded.
  await import(`${MAIN}?run=${runs}`);
  return { status: process.exitCode, ...printed };
}

resolveHostNames();
parentPort?.on("message", (request: CommandRequest) => {
  void run(request).then((result) => parentPort?.postMessage(result));
});
