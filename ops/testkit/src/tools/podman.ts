/** A Podman of the test's own, with one image whose containers answer HTTP requests with their host. */
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needs, skipBecause, type SkipOptions } from "@patina/base/testing";
import { runCommand, startProgram } from "../processes/commands.js";
import { until } from "../until.js";

export interface Podman {
  readonly socket: string;
  readonly run: (...args: readonly string[]) => Promise<string>;
  /** Starts a container that is named after its host. */
  readonly serve: (app: string, host: string, port: number) => Promise<void>;
  readonly stop: () => Promise<void>;
}

const BUSYBOX = "/bin/busybox";

export function needsPodman(): SkipOptions {
  if (process.getuid?.() !== 0) return skipBecause("containers need root");
  // The image has no libraries.
  const isStatic = existsSync(BUSYBOX) && !readFileSync(BUSYBOX).subarray(0, 4096).includes("/ld-");
  return isStatic ? needs("podman", "runc", "tar") : skipBecause("not installed: busybox-static");
}

export async function startPodman(): Promise<Podman> {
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
  const run = async (...args: readonly string[]): Promise<string> => {
    const { status, stdout, stderr } = await runCommand("podman", [...own, ...args]);
    if (status !== 0) throw new Error(`podman ${args.join(" ")}: ${stderr}`);
    return stdout;
  };
  cpSync(BUSYBOX, join(dir, "image/busybox"));
  await runCommand("tar", ["-C", join(dir, "image"), "-cf", join(dir, "image.tar"), "."]);
  await run("import", join(dir, "image.tar"), "localhost/tiny");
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
