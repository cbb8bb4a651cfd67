/** The frame of a program that `runInSandbox` starts: its arguments, signals and exit status. */
import { messageOf, must } from "@patina/base";

const INTERRUPTED = 130;

export async function playInSandbox(
  title: string,
  play: (dir: string, args: readonly string[]) => Promise<void>,
  out: NodeJS.WritableStream = process.stdout,
): Promise<never> {
  // The kernel ignores signals to the first process of a namespace unless it handles them.
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(INTERRUPTED));
  process.stdin.on("end", () => process.exit(INTERRUPTED)).resume();
  out.write(`${title}\n`);
  try {
    await play(must(process.argv.at(-1), "an empty directory"), process.argv.slice(2, -1));
    process.exit(0);
  } catch (thrown) {
    out.write(`  FAILED  ${thrown instanceof Error ? thrown.stack : messageOf(thrown)}\n`);
    process.exit(1);
  }
}
