/**
 * Runs a program in its own namespaces for network, mounts and processes. When it ends, the kernel removes everything that it
 * has created there: interfaces, packet filters, file systems and agents.
 */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { mkdtempSync, readlinkSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { missingPrograms } from "@patina/base/testing";
import type { CommandLine } from "../processes/programs.ts";

export const SANDBOX_PROGRAMS = ["setpriv", "unshare", "nsenter", "mount", "ip", "tc", "nft"] as const;
/** Tries everything that scenarios need from the kernel. */
const TRIAL =
  "ip link add trial type bridge && ip link add type veth && ip tuntap add mode tap && nft add table inet trial && mount -t tmpfs none /run";
const INTERRUPTED = 130;
/** Names the network namespace from which the sandbox was started. */
const OUTSIDE_VARIABLE = "TESTKIT_OUTSIDE";
/**
 * The shell stays as the first process, and reaps orphans. libfaketime names files in /dev/shm by process ids, which are the same in
 * every sandbox.
 */
const INIT = 'ip link set lo up && mount -t tmpfs none /dev/shm && "$@"; exit';

export function isInSandbox(): boolean {
  const outside = process.env[OUTSIDE_VARIABLE];
  return outside !== undefined && outside !== ownNetwork();
}

/** Why no sandbox can be created here; undefined if it can. */
export function whyNoSandbox(): string | undefined {
  const missing = missingPrograms(SANDBOX_PROGRAMS);
  if (missing.length > 0) return `not installed: ${missing.join(", ")} (ops/dev/debian-packages.sh installs them)`;
  const [command, ...args] = sandboxed("sh", "-c", TRIAL);
  const { status, stderr } = spawnSync(command, args, { encoding: "utf8" });
  return status === 0 ? undefined : `the kernel does not allow namespaces here: ${stderr.trim().split("\n")[0] ?? ""}`;
}

/**
 * Runs a Node program in a sandbox, with an empty directory as its last argument, and returns its exit status. The directory is
 * removed afterwards, unless `isKept`.
 */
export async function runInSandbox(program: string, args: readonly string[], isKept: boolean): Promise<number> {
  const dir = mkdtempSync(join(tmpdir(), "patina-scenario-"));
  const [command, ...rest] = sandboxed(process.execPath, program, ...args, dir);
  // The child ends when this pipe closes, which happens however this process ends.
  // It gets a session of its own, so that it can change its session's priority without affecting the caller.
  const child = spawn(command, rest, { stdio: ["pipe", "inherit", "inherit"], detached: true });
  const interrupt = (): void => void child.kill("SIGKILL"); // Everything in the sandbox ends with the child.
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, interrupt);
  try {
    return await exitOf(child);
  } finally {
    for (const signal of ["SIGINT", "SIGTERM"] as const) process.removeListener(signal, interrupt);
    if (isKept) process.stdout.write(`  kept    ${dir}\n`);
    else rmSync(dir, { recursive: true, force: true });
  }
}

async function exitOf(child: ChildProcess): Promise<number> {
  return new Promise((resolve, reject) => {
    child.once("error", reject);
    child.once("exit", (status) => resolve(status ?? INTERRUPTED));
  });
}

/** The sandbox ends with this process, however that ends. Without root, the user becomes root of a user namespace. */
export function sandboxed(...command: CommandLine): CommandLine {
  const asRoot = process.getuid?.() === 0 ? [] : ["--map-root-user"];
  const unshare = ["unshare", ...asRoot, "--net", "--mount", "--pid", "--mount-proc", "--fork", "--kill-child"];
  const init = ["env", `${OUTSIDE_VARIABLE}=${ownNetwork()}`, "sh", "-c", INIT, "sandbox"];
  return ["setpriv", "--pdeathsig", "KILL", ...unshare, ...init, ...command];
}

function ownNetwork(): string {
  return readlinkSync("/proc/self/ns/net");
}
