/** Runs one step of the build, and prints one line with its time. A failure prints the cause and ends the process. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { setImmediate } from "node:timers/promises";
import { fileURLToPath } from "node:url";

export const root = fileURLToPath(new URL("../../..", import.meta.url));

const DOT_EVERY_MS = 3000;
const FAILURE_LINES_MAX = 100;

/** Steps may run at the same time. Each prints its line after the steps that started before it have printed theirs. */
let printing = Promise.resolve();

export async function step(name, command, hint, { env = {}, isQuietIfQuick = false } = {}) {
  const running = run(command, env);
  const printed = printing.then(async () => report(running, { name, command, hint, isQuietIfQuick }));
  printing = printed;
  if ((await running).code !== 0) await printed;
}

async function run([file, ...args], env) {
  const startedMs = performance.now();
  const child = spawn(file, args, { cwd: root, env: { ...process.env, ...env }, stdio: ["ignore", "pipe", "pipe"] });
  process.once("exit", () => child.kill()); // Another step may fail first.
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding("utf8").on("data", (text) => (output += text));
  const [code] = await once(child, "close");
  return { code, output, tookMs: performance.now() - startedMs };
}

async function report(running, { name, command, hint, isQuietIfQuick }) {
  let isNamed = false;
  const print = (text) => {
    process.stderr.write(isNamed ? text : `${name}: ${text}`);
    isNamed = true;
  };
  if (!isQuietIfQuick) print("");
  const dots = setInterval(() => print("."), DOT_EVERY_MS);
  const { code, output, tookMs } = await running;
  clearInterval(dots);
  if (code !== 0) {
    const tail = output.trimEnd().split("\n").slice(-FAILURE_LINES_MAX).join("\n");
    print(`failed\n\n${tail}\n\n\`${command.join(" ")}\` failed (exit ${code}). ${hint}\n`);
    await setImmediate(); // The caller of an earlier step may still have to save its result.
    process.exit(1);
  }
  if (isNamed || tookMs > DOT_EVERY_MS) print(` ${(tookMs / 1000).toFixed(1)} s\n`);
}
