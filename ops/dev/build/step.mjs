/** Runs one step of the build, and prints one line with its time. A failure prints the cause and ends the process. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";

export const root = fileURLToPath(new URL("../../..", import.meta.url));

const DOT_EVERY_MS = 3000;
const FAILURE_LINES_MAX = 100;

export async function step(name, command, hint, { env = {}, isQuietIfQuick = false } = {}) {
  let isNamed = false;
  const print = (text) => {
    process.stderr.write(isNamed ? text : `${name}: ${text}`);
    isNamed = true;
  };
  if (!isQuietIfQuick) print("");
  const startedMs = performance.now();
  const dots = setInterval(() => print("."), DOT_EVERY_MS);
  const [file, ...args] = command;
  const child = spawn(file, args, { cwd: root, env: { ...process.env, ...env }, stdio: ["ignore", "pipe", "pipe"] });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding("utf8").on("data", (text) => (output += text));
  const [code] = await once(child, "close");
  clearInterval(dots);
  if (code !== 0) {
    const tail = output.trimEnd().split("\n").slice(-FAILURE_LINES_MAX).join("\n");
    print(`failed\n\n${tail}\n\n\`${command.join(" ")}\` failed (exit ${code}). ${hint}\n`);
    process.exit(1);
  }
  if (isNamed) print(` ${((performance.now() - startedMs) / 1000).toFixed(1)} s\n`);
}
