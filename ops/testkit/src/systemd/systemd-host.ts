/** One Debian host that boots a real systemd under systemd-nspawn. */
import { randomBytes } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmdirSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { machine } from "node:os";
import { dirname, join } from "node:path";
import { type CommandResult, outputOf, runCommand, type Started, startProgram } from "../processes/commands.ts";
import { CHECKOUT } from "../processes/programs.ts";
import { expectThat, until } from "../until.ts";

export const BRIDGE = "br0";
const BOOT_WITHIN_MS = 120_000;
const PATH = "/usr/local/bin:/usr/sbin:/usr/bin";

/** What the hosts of one test have in common. */
export interface Site {
  /** The Debian system, which no host changes. */
  readonly base: string;
  /** The system whose `systemd-nspawn` boots the hosts. That of a later Debian may need a newer glibc than this computer has. */
  readonly launcher: string;
  /** Has a directory for each host. */
  readonly dir: string;
  /** Every host mounts this directory at /mnt/shared. */
  readonly volume: string;
  /** Has a cgroup for each host. */
  readonly cgroup: string;
  /** The file of the network namespace with the bridge. */
  readonly network: string;
  /** The text of /etc/hosts. */
  readonly names: string;
  /** The hosts have neither Node nor Patina. Otherwise this checkout is installed as `patina`. */
  readonly isBare: boolean;
  /** The hosts get the further system calls that Docker needs. */
  readonly runsContainers: boolean;
}

export interface RunOptions {
  /** The command gets this user's home directory and present groups, as after a login. Default: root. */
  readonly user?: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly input?: string;
}

/**
 * Runs in new namespaces for mounts and cgroups. There, nspawn gets a /run of its own, and the host's cgroup as the whole hierarchy. Its
 * arguments are the host's directory, the Debian system, the host's cgroup, and the command line of nspawn.
 */
const BOOT = `set -e
mount -t overlay overlay -o "lowerdir=$1,upperdir=$0/changes,workdir=$0/work" "$0/root"
mount -t tmpfs tmpfs /run
mkdir /run/cgroup && mount --bind "$2" /run/cgroup
umount --recursive /sys/fs/cgroup && mount --move /run/cgroup /sys/fs/cgroup
mount --make-rshared /
mkdir /sys/fs/cgroup/host && echo $$ >/sys/fs/cgroup/host/cgroup.procs
shift 2 && exec "$@"`;
const IN_CGROUP = 'echo $$ >"$0/cgroup.procs" && exec "$@"';

export class SystemdHost {
  readonly name: string;
  /** How the other hosts reach it. */
  readonly address: string;
  readonly ip: string;
  readonly #cgroup: string;
  readonly #site: Site;
  #console: Started;

  /** Begins the boot. */
  constructor(name: string, ip: string, site: Site) {
    this.name = name;
    this.address = `${name}.internal`;
    this.ip = ip;
    this.#cgroup = join(site.cgroup, name);
    this.#site = site;
    layOut(join(site.dir, name, "changes"), name, ip, site);
    this.#console = this.#boot();
  }

  #boot(): Started {
    const [name, site] = [this.name, this.#site];
    const dir = join(site.dir, name);
    for (const path of [this.#cgroup, join(dir, "work"), join(dir, "root")]) mkdirSync(path, { recursive: true });
    // The namespace for processes ends the whole host with this process, however that ends.
    const unshare = ["unshare", "--mount", "--cgroup", "--uts", "--pid", "--mount-proc", "--fork", "--kill-child"];
    const isolated = ["setpriv", "--pdeathsig", "KILL", "nsenter", `--net=${site.network}`, ...unshare];
    const boot = ["sh", "-c", BOOT, dir, site.base, this.#cgroup, ...nspawn(name, join(dir, "root"), site)];
    return startProgram("sh", ["-c", IN_CGROUP, this.#cgroup, ...isolated, ...boot], {}, "");
  }

  async untilBooted(): Promise<void> {
    let isEnded = false;
    void this.#console.ended.finally(() => (isEnded = true));
    const failure = (): string => `${this.name} boots: ${this.#console.output()}`;
    const isUp = async (): Promise<boolean> => {
      expectThat(!isEnded, failure());
      const look = "systemctl is-active multi-user.target && ip -4 route show dev host0 | grep -q .";
      return this.#init() !== undefined && (await this.attempt(look)).status === 0;
    };
    await until(failure, isUp, BOOT_WITHIN_MS);
  }

  /** Runs lines of bash on the host, up to the first that fails. */
  async attempt(script: string, { user = "root", env = {}, input = "" }: RunOptions = {}): Promise<CommandResult> {
    const init = this.#init();
    expectThat(init !== undefined, `${this.name} is not running`);
    const enter = ["--target", init, "--mount", "--uts", "--ipc", "--net", "--pid", "--root", "--wd"];
    // Podman's command creates cgroups itself, so it must see the same paths as the host's systemd.
    if (this.#site.runsContainers) enter.push("--cgroup");
    const login = ["setpriv", "--reuid", user, "--regid", user, "--init-groups", "--reset-env"];
    const variables = Object.entries({ PATH, NO_COLOR: "1", ...env }).map(([key, value]) => `${key}=${value}`);
    const shell = ["env", ...variables, "bash", "-e", "-o", "pipefail", "-c", `cd\n${script}`];
    return startProgram("nsenter", [...enter, ...login, ...shell], { PATH }, input).ended;
  }

  /** The standard output of lines that must succeed. */
  async run(script: string, options?: RunOptions): Promise<string> {
    return outputOf(this.attempt(script, options));
  }

  /** Where this process finds a file or socket of the running host. */
  pathOf(path: string): string {
    const init = this.#init();
    expectThat(init !== undefined, `${this.name} is not running`);
    return `/proc/${init}/root${path}`;
  }

  /** Kills everything on the host at once. */
  async powerOff(): Promise<void> {
    await this.#console.stop();
    const isEmpty = (): boolean => readFileSync(join(this.#cgroup, "cgroup.events"), "utf8").includes("populated 0");
    await until(`all processes of ${this.name} have ended`, isEmpty);
  }

  /** Boots again after `powerOff`, with the same disk. */
  async powerOn(): Promise<void> {
    const link = [`--net=${this.#site.network}`, "ip", "link", "delete", `vb-${this.name}`];
    await runCommand("nsenter", link); // This fails if the kernel has already removed the former link.
    removeCgroup(this.#cgroup);
    this.#console = this.#boot();
    await this.untilBooted();
  }

  /** Stops the units in their order, and boots again. */
  async reboot(): Promise<void> {
    await this.attempt("systemctl reboot"); // The shutdown may kill the command.
    await this.#console.ended;
    await this.powerOff();
    await this.powerOn();
  }

  /** The process id of the host's systemd, as this process sees it. */
  #init(): string | undefined {
    const file = join(this.#cgroup, "host/payload/init.scope/cgroup.procs");
    return existsSync(file) ? /^\d+/.exec(readFileSync(file, "utf8"))?.[0] : undefined;
  }
}

/** Writes the files in which a host differs from the Debian system. */
function layOut(root: string, name: string, ip: string, { names, isBare }: Site): void {
  const files = {
    "etc/hostname": `${name}\n`,
    "etc/hosts": names,
    "etc/resolv.conf": "",
    "etc/machine-id": `${randomBytes(16).toString("hex")}\n`,
    "etc/systemd/network/10-host0.network": `[Match]\nName=host0\n[Network]\nAddress=${ip}/24\nLinkLocalAddressing=no\n`,
  };
  const links = {
    "etc/systemd/system/multi-user.target.wants/systemd-networkd.service":
      "/lib/systemd/system/systemd-networkd.service",
    ...(isBare ? {} : { "usr/local/bin/patina": "/opt/patina/ops/cli/bin/patina.js" }),
  };
  for (const path of Object.keys({ ...files, ...links })) mkdirSync(dirname(join(root, path)), { recursive: true });
  for (const [path, text] of Object.entries(files)) writeFileSync(join(root, path), text);
  for (const [path, target] of Object.entries(links)) symlinkSync(target, join(root, path));
}

function nspawn(name: string, root: string, { launcher, volume, isBare, runsContainers }: Site): string[] {
  const libraries = join(launcher, `usr/lib/${machine()}-linux-gnu/systemd`);
  // A copy for planted bugs only links to the installed packages, and those links would lead nowhere on a host.
  const packages = dirname(realpathSync(join(CHECKOUT, "node_modules/zod")));
  const software = [
    `${CHECKOUT}:/opt/patina`,
    `${packages}:/opt/patina/node_modules`,
    `${process.execPath}:/usr/bin/node`,
  ];
  return [
    ...["env", `LD_LIBRARY_PATH=${libraries}`, "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1"],
    ...[join(launcher, "usr/bin/systemd-nspawn"), "--quiet", "--boot", `--directory=${root}`, `--machine=${name}`],
    ...["--register=no", "--keep-unit", `--network-bridge=${BRIDGE}`, "--resolv-conf=off", "--timezone=off"],
    // A passive console would fill up, and block systemd.
    ...["--link-journal=no", "--console=read-only"],
    ...(runsContainers ? ["--system-call-filter=@keyring bpf"] : []),
    `--bind=${volume}:/mnt/shared`,
    ...(isBare ? [] : software.map((paths) => `--bind-ro=${paths}`)),
  ];
}

export function removeCgroup(path: string): void {
  for (const entry of readdirSync(path, { withFileTypes: true }))
    if (entry.isDirectory()) removeCgroup(join(path, entry.name));
  rmdirSync(path);
}
