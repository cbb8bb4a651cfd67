/** Thread priorities as the kernel reports them. Each test uses its own process, since priorities cannot be raised again. */
import { execFileSync } from "node:child_process";
import { getPriority } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { needsLinux } from "@patina/base/testing";
import { expect, test } from "vitest";

const source = pathToFileURL(join(import.meta.dirname, "./thread-priority.ts")).href;

/** The priorities of a process's main thread and of its other threads after the call. */
function prioritiesAfter(call: string, niceness: number): { main: number; others: number[] } {
  const program = `
    import { readdirSync } from "node:fs";
    import { getPriority } from "node:os";
    import * as threads from "${source}";
    threads.${call}();
    const others = readdirSync("/proc/self/task").map(Number).filter((thread) => thread !== process.pid);
    console.log(JSON.stringify({ main: getPriority(), others: others.map((thread) => getPriority(thread)) }));`;
  const args = ["-n", String(niceness), process.execPath, "--input-type=module", "-e", program];
  return JSON.parse(execFileSync("nice", args, { encoding: "utf8" })) as { main: number; others: number[] };
}

/** The tests themselves may run at a low priority. */
const atFirst = getPriority();
const nicest = (niceness: number): number => Math.min(niceness, 19);

test("V8's helpers go second, however nice the process is", needsLinux("the priorities of threads"), () => {
  for (const niceness of [0, 18]) {
    const { main, others } = prioritiesAfter("lowerHelperThreadPriority", niceness);
    expect(main).toBe(nicest(atFirst + niceness));
    expect(others.length).toBeGreaterThanOrEqual(4);
    expect(new Set(others)).toEqual(new Set([nicest(main + 5)]));
  }
});

test("a thread that steps back never takes priority for it", needsLinux("the priorities of threads"), () => {
  for (const niceness of [0, 17]) {
    expect(prioritiesAfter("lowerThreadPriority", niceness).main).toBe(Math.max(15, nicest(atFirst + niceness)));
  }
});
