/** Gives blank hosts of a fleet on the real network the manual's names and paths, so that its commands and examples run unchanged. */
import { lookup } from "node:dns/promises";
import { appendFileSync, cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { formatAddress } from "@patina/endpoints";
import {
  type CommandLine,
  type CommandResult,
  expectThat,
  Fleet,
  type Host,
  layOutPackage,
  outputOf,
  patinaIn,
  run,
  runCommand,
  until,
} from "@patina/testkit";
import { onTestFinished } from "vitest";
import { startOverHttp } from "./fleets.ts";
import { WITHIN_MS } from "./replicas.ts";

export const STORE = "file:///var/lib/patina-checkpoints";

/** Programs need these files of /etc to find their libraries, names and users. */
const KEPT = ["ld.so.cache", "nsswitch.conf", "passwd", "group"];
const WITH_USUAL_PATHS =
  'umask 077; mount --bind "$0" /etc && mount --bind "$1" /etc/patina && mount --bind "$2" /var/lib/patina && mount --bind "$3" /etc/hosts && shift 3 && exec "$@"';

/** Returns the IP addresses of a host's name. It may change the host's network first. */
export type AddressesOf = (fleet: Fleet, host: Host) => readonly string[];

export class AsPrinted {
  readonly fleet: Fleet;
  /** The operator's working directory. */
  readonly home: string;
  /** The operator's environment. */
  readonly env: Record<string, string>;
  /** Patina's package, laid out where it finds none of the checkout's modules. */
  readonly installed: string;
  /** The command line of `patina`. */
  readonly program: CommandLine;
  /** The workers' hosts that also run a router. */
  readonly #shared = new Set<Host>();

  private constructor(fleet: Fleet) {
    this.fleet = fleet;
    this.home = join(fleet.dir, "home");
    this.env = { XDG_CONFIG_HOME: this.home };
    this.installed = join(fleet.dir, "package");
    this.program = [process.execPath, patinaIn(this.installed)];
  }

  /** The host `iad-1` is called `iad-1.internal`. Each host has all names in its own `hosts`. */
  static async start(
    hosts: Readonly<Record<string, number>>,
    addressesOf: AddressesOf = (_, { ip }) => [ip],
  ): Promise<AsPrinted> {
    const none = Object.fromEntries(Object.keys(hosts).map((cluster) => [cluster, 0]));
    const fleet = await Fleet.start({ network: "real", hosts: none, machines: 0 });
    onTestFinished(async () => fleet.stop());
    const { dir } = fleet;
    const namesBefore = readFileSync("/etc/hosts");
    onTestFinished(() => writeFileSync("/etc/hosts", namesBefore));
    for (const cluster of Object.entries(hosts).flatMap(([name, count]) => Array<string>(count).fill(name))) {
      const host = fleet.blankHost(cluster);
      rmSync(join(host.etc, `${cluster}.local.toml`));
      for (const ip of addressesOf(fleet, host)) appendFileSync("/etc/hosts", `${ip} ${host.name}.internal\n`);
    }
    for (const host of fleet.hosts()) writeFileSync(join(host.dir, "hosts"), readFileSync("/etc/hosts"));
    for (const path of ["home", "etc/patina", "lib/patina", "lib/patina-checkpoints"])
      mkdirSync(join(dir, path), { recursive: true });
    for (const file of KEPT) if (existsSync(`/etc/${file}`)) cpSync(`/etc/${file}`, join(dir, "etc", file));
    writeFileSync(join(dir, "etc/hosts"), "");
    layOutPackage(join(dir, "package"));
    run("mount", ["--bind", join(dir, "lib"), "/var/lib"]);
    onTestFinished(() => void run("umount", ["--lazy", "/var/lib"]));
    return new AsPrinted(fleet);
  }

  /** Runs `patina` as the operator. */
  readonly attempt = async (...args: readonly string[]): Promise<CommandResult> =>
    runCommand("env", ["-C", this.home, ...this.program, ...args], this.env);

  async patina(...args: readonly string[]): Promise<string> {
    return outputOf(this.attempt(...args));
  }

  /** Repeats a command until it succeeds with such an output, and returns that. */
  async eventually(args: readonly string[], output = /^/): Promise<string> {
    let last: CommandResult = { status: 1, stdout: "", stderr: "" };
    const succeeds = async (): Promise<boolean> => {
      last = await this.attempt(...args);
      return last.status === 0 && output.test(last.stdout);
    };
    await until(() => `patina ${args.join(" ")}: ${last.stdout}${last.stderr}`, succeeds, WITHIN_MS);
    return last.stdout;
  }

  /** The command, with this host's own /etc/patina, /var/lib/patina and /etc/hosts. */
  on({ etc, disk, dir }: Host, ...command: readonly string[]): CommandLine {
    return ["sh", "-c", WITH_USUAL_PATHS, join(this.fleet.dir, "etc"), etc, disk, join(dir, "hosts"), ...command];
  }

  /** Waits until it is ready. */
  async startAgent(host: Host, command: CommandLine): Promise<void> {
    // Each fleet has the same names, so a request by name could take a dead connection to an earlier one.
    const { address } = await lookup(`${host.name}.internal`);
    await startOverHttp(host, command, `http://${formatAddress(address, 8080)}`);
  }

  async #startRouter(host: Host, command: CommandLine): Promise<void> {
    this.#shared.add(host);
    const router = host.startService("router", command, host.env);
    const { address } = await lookup(`${host.name}.internal`);
    const isReady = async (): Promise<boolean> =>
      (await fetch(`http://${formatAddress(address, 8081)}/readyz`).catch(() => undefined))?.ok === true;
    await until(() => `the router on ${host.name} is ready: ${router.log()}`, isReady, WITHIN_MS);
  }

  /** Does the work of `--ssh`. Without systemd, an agent's first `join` stays in the foreground and runs it. */
  async deliver(printed: string): Promise<void> {
    for (const line of printed.trim().split("\n")) {
      const [name = "", file = ""] = line.split(".internal ");
      const host = this.fleet.host(name);
      const command = this.on(
        host,
        "env",
        "-C",
        this.home,
        "sh",
        "-c",
        'exec "$@" join - < "$0"',
        file,
        ...this.program,
      );
      const { cluster } = JSON.parse(readFileSync(resolve(this.home, file), "utf8")) as { cluster: string };
      if (cluster === "global" && host.cluster !== cluster && !this.#shared.has(host))
        await this.#startRouter(host, command);
      else await (host.isWanted ? outputOf(host.run(command)) : this.startAgent(host, command));
      expectThat(host.failures.length === 0, `${name} has failed: ${host.failures.join()}`);
    }
  }
}
