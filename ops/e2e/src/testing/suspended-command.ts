/** Runs a command, and lets a test act between its steps. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { type Fleet, PATINA } from "@patina/testkit";
import { onTestFinished } from "vitest";

export type Step = readonly [words: string, meanwhile: () => Promise<unknown>];

/** Suspends the command once it has said each step's words, and lets it continue after `meanwhile`. */
export async function runSuspended(
  fleet: Fleet,
  args: readonly string[],
  ...steps: readonly Step[]
): Promise<{ status: number | null; stdout: string; stderr: string }> {
  const child = spawn(process.execPath, [PATINA, ...args], { env: { ...process.env, ...fleet.env } });
  onTestFinished(() => void child.kill("SIGKILL"));
  const closed = once(child, "close");
  const output = { stdout: "", stderr: "" };
  child.stdout.on("data", (text) => (output.stdout += String(text)));
  child.stderr.on("data", (text) => (output.stderr += String(text)));
  for (const [words, meanwhile] of steps) {
    while (!output.stderr.includes(words)) {
      const hasEnded = await Promise.race([once(child.stderr, "data").then(() => false), closed.then(() => true)]);
      if (hasEnded) throw new Error(`the command ended before it said "${words}": ${output.stderr}`);
    }
    child.kill("SIGSTOP");
    await meanwhile();
    child.kill("SIGCONT");
  }
  const [status] = (await closed) as [number | null];
  return { status, ...output };
}
