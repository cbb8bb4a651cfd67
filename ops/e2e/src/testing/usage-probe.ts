/** Is preloaded into an agent. On SIGUSR2, it collects the garbage, and logs what the process still holds. */
import { createHook } from "node:async_hooks";
import { readdirSync, readFileSync } from "node:fs";
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { isMainThread, type Worker } from "node:worker_threads";

export type Usage = ReturnType<typeof usage>;

/** Node lists only the timers that keep the process alive. */
const timers = new Set<number>();
const threadObjects: WeakRef<Worker>[] = [];

function usage() {
  setFlagsFromString("--expose-gc");
  (runInNewContext("gc") as () => void)();
  const emitters: NodeJS.EventEmitter[] = [process, process.stdin, process.stderr];
  const threads = readdirSync("/proc/self/task");
  return {
    // Each agent has a membership thread, so an agent that is still in memory shows here.
    threadObjects: threadObjects.filter((it) => it.deref() !== undefined).length,
    // Code that runs once in each switch is compiled bit by bit over many switches, so its spaces do not count.
    heapBytes: getHeapSpaceStatistics()
      .filter(({ space_name: name }) => !/code|trusted/.test(name))
      .reduce((sum, { space_used_size: bytes }) => sum + bytes, 0),
    residentBytes: process.memoryUsage.rss(),
    threads: threads.length,
    children: threads.flatMap((id) => readFileSync(`/proc/self/task/${id}/children`, "utf8").match(/\d+/g) ?? [])
      .length,
    descriptors: readdirSync("/proc/self/fd").length,
    timers: timers.size,
    listeners: emitters.flatMap((it) => it.eventNames().flatMap((name) => it.listeners(name))).length,
  };
}

if (isMainThread && process.send === undefined) {
  const init = (id: number, type: string): void => {
    if (type === "Timeout") timers.add(id);
  };
  createHook({ init, destroy: (id) => timers.delete(id) }).enable();
  process.on("worker", (worker) => threadObjects.push(new WeakRef(worker)));
  process.on("SIGUSR2", () => process.stderr.write(`usage ${JSON.stringify(usage())}\n`));
}
