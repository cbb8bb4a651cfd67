/** Runs one step of the build, and prints one line with its time. A failure prints the cause and ends the process. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";

export const root = fileURLToPath(new URL("../../..", import.meta.url));

const DOT_EVERY_MS = 3000;
const FAILURE_LINES_MAX = 100;

export async function step(name, command, hint) {
  process.stderr.write(`${name}: `);
  const dots = setInterval(() => process.stderr.write("."), DOT_EVERY_MS);
  const { code, output, tookMs } = await run(command);
  clearInterval(dots);
  if (code !== 0) {
    const tail = output.trimEnd().split("\n").slice(-FAILURE_LINES_MAX).join("\n");
    process.stderr.write(`failed\n\n${tail}\n\n\`${command.join(" ")}\` failed (exit ${code}). ${hint}\n`);
    process.exit(1);
  }
  process.stderr.write(` ${(tookMs / 1000).toFixed(1)} s\n`);
}

async function run([file, ...args]) {
  const startedMs = performance.now();
  const child = spawn(file, args, { cwd: root, stdio: ["ignore", "pipe", "pipe"] });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding("utf8").on("data", (text) => (output += text));
  const [code] = await once(child, "close");
  return { code, output, tookMs: performance.now() - startedMs };
}
