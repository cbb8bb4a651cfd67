/** A Podman or Docker of the test's own, with one image whose containers answer HTTP requests with their host. */
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { assert } from "@patina/base";
import { needs, skipBecause, type SkipOptions } from "@patina/base/testing";
import { runCommand, startProgram } from "../processes/commands.ts";
import { isInSandbox } from "../sandbox/sandbox.ts";
import { succeeds, until } from "../until.ts";

export interface Engine {
  readonly socket: string;
  readonly run: (...args: readonly string[]) => Promise<string>;
  readonly stop: () => Promise<void>;
}

export interface Podman extends Engine {
  /** Starts a container that is named after its host. */
  readonly serve: (app: string, host: string, port: number) => Promise<void>;
}

const BUSYBOX = "/bin/busybox";

export function needsPodman(): SkipOptions {
  return needsEngine("podman");
}

/** Debian's package `docker.io` has the engine. */
export function needsDocker(): SkipOptions {
  return needsEngine("dockerd", "docker", "iptables");
}

function needsEngine(...programs: readonly string[]): SkipOptions {
  if (process.getuid?.() !== 0) return skipBecause("containers need root");
  // The image has no libraries.
  const isStatic = existsSync(BUSYBOX) && !readFileSync(BUSYBOX).subarray(0, 4096).includes("/ld-");
  return isStatic ? needs(...programs, "runc", "tar") : skipBecause("not installed: busybox-static");
}

/** `within` is a command prefix that enters a network namespace. */
export async function startPodman(within: readonly string[] = []): Promise<Podman> {
  const dir = mkdtempSync(join(tmpdir(), "patina-pod-"));
  // These choices work without systemd, and inside another container.
  const own = [
    "--runtime=runc",
    `--root=${dir}/store`,
    `--runroot=${dir}/run`,
    `--tmpdir=${dir}/tmp`,
    "--storage-driver=vfs",
    "--cgroup-manager=cgroupfs",
    "--events-backend=file",
  ];
  // Podman leaves a file in its working directory when a container runs out of memory.
  const run = runnerOf(["-C", dir, ...within, "podman", ...own]);
  await importImage(dir, run);
  const socket = join(dir, "api.sock");
  const service = startProgram("podman", [...own, "system", "service", "--time=0", `unix://${socket}`]);
  await until("Podman listens", async () => existsSync(socket));
  return {
    socket,
    run,
    serve: async (app, host, port) => {
      const flags = [
        "-d",
        "--pull=never",
        "--network=host",
        "--ulimit=nofile=1000:1000",
        "--ulimit=nproc=1000:1000",
        `--name=${host}`,
      ];
      const labels = [`--label=patina.app=${app}`, `--label=patina.port=${port}`, "--label=patina.check=http:/"];
      await run(
        "run",
        ...flags,
        ...labels,
        "localhost/tiny",
        "/busybox",
        "sh",
        "-c",
        `echo ${host} > index.html; exec /busybox httpd -f -p ${host}:${port}`,
      );
    },
    stop: async () => {
      await run("rm", "--all", "--force", "--time=0");
      await service.stop();
      rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
    },
  };
}

/** Needs a sandbox, because Docker adds a bridge and packet filters. `within` is as for `startPodman`. */
export async function startDocker(within: readonly string[]): Promise<Engine> {
  assert(isInSandbox(), "Docker runs in a sandbox: put .network in the file's name");
  const dir = mkdtempSync(join(tmpdir(), "patina-docker-"));
  const socket = join(dir, "api.sock");
  writeFileSync(join(dir, "daemon.json"), "{}");
  // Empty directories hide the computer's own containerd, and take the files that Docker writes to fixed paths.
  const hide =
    'for dir in /run /opt /etc/docker; do mkdir -p $dir && mount -t tmpfs none $dir || exit; done; exec "$@"';
  const flags = [
    `--host=unix://${socket}`,
    `--config-file=${dir}/daemon.json`,
    `--data-root=${dir}/data`,
    "--storage-driver=vfs",
    "--cgroup-parent=patina-test",
  ];
  const daemon = startProgram("env", [...within, "unshare", "--mount", "sh", "-c", hide, "sh", "dockerd", ...flags]);
  const run = runnerOf(["docker", `--config=${dir}`, `--host=unix://${socket}`]);
  await until(
    () => `Docker answers: ${daemon.output()}`,
    async () => existsSync(socket) && succeeds(run("ps")),
    60_000,
  );
  await importImage(dir, run);
  const stop = async (): Promise<void> => {
    await daemon.stop("SIGTERM");
    rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
  };
  return { socket, run, stop };
}

function runnerOf(argumentsOfEnv: readonly string[]): Engine["run"] {
  return async (...args) => {
    const { status, stdout, stderr } = await runCommand("env", [...argumentsOfEnv, ...args]);
    if (status !== 0) throw new Error(`${args.join(" ")}: ${stderr}`);
    return stdout;
  };
}

async function importImage(dir: string, run: Engine["run"]): Promise<void> {
  cpSync(BUSYBOX, join(dir, "image/busybox"));
  await runCommand("tar", ["-C", join(dir, "image"), "-cf", join(dir, "image.tar"), "."]);
  await run("import", join(dir, "image.tar"), "localhost/tiny");
}
