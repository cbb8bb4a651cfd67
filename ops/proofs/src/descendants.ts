/** The test kit gives each program a session of its own, so a signal to a process group would leave them running. */
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";

/** Kills every process below this one. */
export function killDescendants(parent = process.pid): void {
  killTrees(childrenOf(parent));
}

/** On Linux, kills the processes that have inherited this `NAME=VALUE`. It finds descendants whose parent has exited. */
export function killHeirsOf(variable: string): void {
  const hasInherited = (pid: string): boolean => {
    try {
      return readFileSync(`/proc/${pid}/environ`, "utf8").split("\0").includes(variable);
    } catch {
      return false; // The process has exited, or belongs to another user.
    }
  };
  if (existsSync("/proc/self"))
    killTrees(
      readdirSync("/proc")
        .filter((name) => /^\d+$/.test(name) && hasInherited(name))
        .map(Number),
    );
}

function killTrees(pids: readonly number[]): void {
  for (const pid of pids) {
    try {
      process.kill(pid, "SIGSTOP"); // It would restart the children that are killed next.
      killDescendants(pid);
      process.kill(pid, "SIGKILL");
    } catch (thrown) {
      const hasExited = ["ESRCH", "ENOENT"].includes((thrown as NodeJS.ErrnoException).code ?? "");
      if (!hasExited) throw thrown;
    }
  }
}

function childrenOf(pid: number): number[] {
  const threads = `/proc/${pid}/task`;
  const lists = existsSync(`${threads}/${pid}/children`)
    ? readdirSync(threads).map((thread) => readFileSync(`${threads}/${thread}/children`, "utf8"))
    : [spawnSync("pgrep", ["-P", String(pid)], { encoding: "utf8" }).stdout];
  return (lists.join(" ").match(/\d+/g) ?? []).map(Number);
}
