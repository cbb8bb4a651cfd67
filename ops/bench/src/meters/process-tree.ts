/** What a process uses together with its children, since agents run queries in processes of their own. */
import { readdirSync, readFileSync } from "node:fs";

const TICK_MS = 10;

function read(pid: number | string, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch {
    return ""; // The process has ended meanwhile.
  }
}

/** The fields after the program's name. */
function statOf(pid: number): number[] {
  return read(pid, "stat")
    .replace(/^.*\) /s, "")
    .split(" ")
    .map(Number);
}

function withChildren(...pids: readonly number[]): number[] {
  return readdirSync("/proc")
    .map(Number)
    .filter((other) => pids.includes(other) || (other > 0 && pids.includes(statOf(other)[1] ?? 0)));
}

/** Including children that have ended. */
export function cpuMsOf(...pids: readonly number[]): number {
  return withChildren(...pids)
    .flatMap((each) => statOf(each).slice(11, 15))
    .reduce((sum, ticks) => sum + ticks * TICK_MS, 0);
}

/** The proportional set size: a shared page counts in part. */
export function memoryMibOf(pid: number): number {
  return withChildren(pid).reduce(
    (sum, each) => sum + Number(/^Pss:\s+(\d+)/m.exec(read(each, "smaps_rollup"))?.[1] ?? 0) / 1024,
    0,
  );
}

/** The largest resident set that one process has had so far, or 0 if it has ended. */
export function peakMibOf(pid: number): number {
  return Number(/^VmHWM:\s+(\d+)/m.exec(read(pid, "status"))?.[1] ?? 0) / 1024;
}

export function childWithArgument(argument: string): number | undefined {
  return withChildren(process.pid).find((pid) => read(pid, "cmdline").split("\0").includes(argument));
}

/** Of this process's children that have ended. */
export function endedChildrenMs(): number {
  return statOf(process.pid)
    .slice(13, 15)
    .reduce((sum, ticks) => sum + ticks * TICK_MS, 0);
}
