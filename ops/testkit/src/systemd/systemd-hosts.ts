/** Hosts with a real systemd, on a bridge without a way out. Outside their namespaces, they use one cgroup and one temporary directory. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { must } from "@patina/base";
import { isInstalled, needsOtherUsers, skipBecause, type SkipOptions } from "@patina/base/testing";
import { run } from "../sandbox/command.ts";
import { isInSandbox, sandboxed, whyNoSandbox } from "../sandbox/sandbox.ts";
import { expectThat } from "../until.ts";
import { debianRoot, hasDebianRoot, type Software } from "./debian-root.ts";
import { BRIDGE, removeCgroup, type Site, SystemdHost } from "./systemd-host.ts";

/** Keeps the network namespace until its input ends. Without a fixed MAC address, the bridge would borrow one from a host's link. */
const HOLD_BRIDGE = `ip link add ${BRIDGE} address 02:00:00:00:00:01 type bridge && ip link set ${BRIDGE} up && echo ready && exec cat`;
const FIRST_ADDRESS = 10;

export function needsSystemdHosts(): SkipOptions {
  const users = needsOtherUsers();
  if (users.skip) return users;
  if (!hasDebianRoot() && !isInstalled("debootstrap")) return skipBecause("not installed: debootstrap");
  return skipBecause(whyNoSandbox() ?? whyNoCgroup());
}

export class SystemdHosts {
  /** A test that runs in a sandbox is on the hosts' network, at this address. */
  static readonly TEST_IP = "10.88.0.1";
  readonly #site: Site;
  readonly #endNetwork: () => void;
  readonly #hosts = new Map<string, SystemdHost>();

  private constructor(site: Site, endNetwork: () => void) {
    this.#site = site;
    this.#endNetwork = endNetwork;
  }

  /** Returns when all hosts have booted. A name has at most 12 characters, because its network interface is named after it. */
  static async start(
    names: readonly string[],
    {
      isBare = false,
      runsContainers = false,
      ...software
    }: Software & Partial<Pick<Site, "isBare" | "runsContainers">> = {},
  ): Promise<SystemdHosts> {
    const base = await debianRoot(software, isBare);
    const launcher = (software.suite ?? "bookworm") === "bookworm" ? base : await debianRoot({});
    const hold = ["sh", "-c", HOLD_BRIDGE] as const;
    const [program, ...args] = isInSandbox() ? hold : sandboxed(...hold);
    const holder = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
    await once(holder.stdout, "readable");
    expectThat(holder.stdout.read() !== null, "the hosts' bridge cannot be created");
    if (isInSandbox()) addTestAddress(SystemdHosts.TEST_IP);
    const dir = mkdtempSync(join(tmpdir(), "patina-systemd-"));
    const ipOf = (n: number): string => `10.88.0.${FIRST_ADDRESS + n}`;
    const site: Site = {
      base,
      launcher,
      isBare,
      runsContainers,
      dir,
      volume: join(dir, "shared.volume"),
      cgroup: join(ownCgroup(), basename(dir)),
      network: `/proc/${holder.pid}/ns/net`,
      names: ["127.0.0.1 localhost\n", ...names.map((name, n) => `${ipOf(n)} ${name}.internal\n`)].join(""),
    };
    for (const path of [site.volume, site.cgroup]) mkdirSync(path);
    chmodSync(site.volume, 0o755);
    const hosts = new SystemdHosts(site, () => void holder.stdin.end());
    try {
      for (const [n, name] of names.entries()) hosts.#hosts.set(name, new SystemdHost(name, ipOf(n), site));
      for (const host of hosts.#hosts.values()) await host.untilBooted();
    } catch (thrown) {
      await hosts.stop();
      throw thrown;
    }
    return hosts;
  }

  host(name: string): SystemdHost {
    return must(this.#hosts.get(name), `the host ${name}`);
  }

  /** Copies a file of this computer to the common directory, and returns its path on the hosts. */
  share(file: string, name = basename(file)): string {
    copyFileSync(file, join(this.#site.volume, name));
    return `/mnt/shared/${name}`;
  }

  /** Powers a host off, and lets the test listen at its address. The test must run in a sandbox. */
  async takeAddressOf(name: string): Promise<void> {
    const host = this.host(name);
    await host.powerOff();
    addTestAddress(host.ip);
    for (const other of this.#hosts.values()) if (other !== host) await other.run(`ip neighbour flush to ${host.ip}`);
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#hosts.values()].map(async (host) => host.powerOff()));
    this.#endNetwork();
    removeCgroup(this.#site.cgroup);
    rmSync(this.#site.dir, { recursive: true });
  }
}

function addTestAddress(ip: string): void {
  expectThat(isInSandbox(), "only a test in a sandbox can be on the hosts' network");
  run("ip", ["address", "add", `${ip}/24`, "dev", BRIDGE]);
}

/** The hosts stay below this process's cgroup, and so within its limits. */
function ownCgroup(): string {
  const [mount = ""] = run("findmnt", ["--raw", "--noheadings", "--types", "cgroup2", "--output", "TARGET"]).split(
    "\n",
  );
  return join(mount, must(/^0::(.*)$/m.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1], "a cgroup of version 2"));
}

function whyNoCgroup(): string | undefined {
  try {
    rmdirSync(mkdtempSync(join(ownCgroup(), "patina-trial-")));
    return undefined;
  } catch {
    return "needs a writable cgroup of version 2";
  }
}
