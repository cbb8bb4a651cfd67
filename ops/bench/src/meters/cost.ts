/** What agents cost their hosts over a time, as Linux has counted it. */
import { readdirSync, readFileSync } from "node:fs";

/** For one agent, on average. */
export interface Cost {
  readonly seconds: number;
  readonly cpuMs: number;
  readonly wakeUps: number;
  readonly diskBytes: number;
  /** At the end. */
  readonly rssMib: number;
}

type Counters = Omit<Cost, "seconds">;

/** The cost while `work` runs. Threads that end meanwhile count with their processor time, but not with their wake-ups. */
export async function costOf(pids: readonly number[], work: () => Promise<unknown>): Promise<Cost> {
  const [before, beganMs] = [pids.map(countersOf), performance.now()];
  await work();
  const after = pids.map(countersOf);
  const mean = (all: readonly Counters[], key: keyof Counters): number =>
    all.reduce((sum, it) => sum + it[key], 0) / all.length;
  const added = (key: keyof Counters): number => mean(after, key) - mean(before, key);
  return {
    seconds: (performance.now() - beganMs) / 1000,
    cpuMs: added("cpuMs"),
    wakeUps: added("wakeUps"),
    diskBytes: added("diskBytes"),
    rssMib: mean(after, "rssMib"),
  };
}

const TICK_MS = 10;

function countersOf(pid: number): Counters {
  const read = (file: string): string => {
    try {
      return readFileSync(`/proc/${pid}/${file}`, "utf8");
    } catch {
      return ""; // The thread has ended meanwhile.
    }
  };
  const field = (text: string, name: string): number =>
    Number(new RegExp(`^${name}:\\s+(\\d+)`, "m").exec(text)?.[1] ?? 0);
  const [user = 0, system = 0] = read("stat")
    .replace(/^.*\) /s, "")
    .split(" ")
    .slice(11, 13)
    .map(Number);
  const threads = readdirSync(`/proc/${pid}/task`).map((thread) => read(`task/${thread}/status`));
  return {
    cpuMs: (user + system) * TICK_MS,
    wakeUps: threads.reduce((sum, status) => sum + field(status, "voluntary_ctxt_switches"), 0),
    diskBytes: field(read("io"), "write_bytes"),
    rssMib: field(read("status"), "VmRSS") / 1024,
  };
}
