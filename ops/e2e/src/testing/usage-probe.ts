/** Is preloaded into an agent. On SIGUSR2, it collects the garbage, and logs what the process still holds. */
import { createHook } from "node:async_hooks";
import { ChildProcess } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { getHeapStatistics, queryObjects } from "node:v8";
import { isMainThread, Worker } from "node:worker_threads";

export type Usage = ReturnType<typeof usage>;

/** Node lists only the timers that keep the process alive. */
const timers = new Set<number>();

function usage() {
  const emitters: NodeJS.EventEmitter[] = [process, process.stdin, process.stderr];
  const threads = readdirSync("/proc/self/task");
  return {
    // Each agent has a membership thread, so an agent that is still in memory shows here.
    threadObjects: queryObjects(Worker, { format: "count" }),
    childObjects: queryObjects(ChildProcess, { format: "count" }),
    heapBytes: getHeapStatistics().used_heap_size,
    residentBytes: process.memoryUsage.rss(),
    threads: threads.length,
    children: threads.flatMap((id) => readFileSync(`/proc/self/task/${id}/children`, "utf8").match(/\d+/g) ?? []).length,
    descriptors: readdirSync("/proc/self/fd").length,
    timers: timers.size,
    listeners: emitters.flatMap((it) => it.eventNames().flatMap((name) => it.listeners(name))).length,
  };
}

if (isMainThread && process.send === undefined) {
  const init = (id: number, type: string): void => void (type === "Timeout" && timers.add(id));
  createHook({ init, destroy: (id) => timers.delete(id) }).enable();
  process.on("SIGUSR2", () => process.stderr.write(`usage ${JSON.stringify(usage())}\n`));
}
