/** Machines that have nothing but Patina's package, and the operator's machine, which is this process. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import {
  Agent,
  CHECKOUT,
  type CommandResult,
  expectThat,
  Network,
  patinaIn,
  run,
  runCommand,
  type Started,
  startProgram,
  until,
} from "@patina/testkit";
import { Host } from "../host.js";

export const WITHIN_MS = 90_000;

const DNS = { PATINA__DNS__ADDRESS: "0.0.0.0:5353", PATINA__DNS__DOMAIN: "patina.internal" };

export const say = (text: string): void => void process.stdout.write(`  ${text}\n`);

export class BareFleet {
  /** The operator's environment. */
  readonly env: Record<string, string>;
  readonly #bin: string;
  readonly #hosts: ReadonlyMap<string, Host>;
  readonly #agents = new Map<string, Agent>();

  /** Also changes into the operator's home directory. */
  constructor(dir: string, addresses: readonly string[]) {
    const [volume, home] = [join(dir, "volume"), join(dir, "home")];
    for (const path of [join(volume, "patina-checkpoints"), home]) mkdirSync(path, { recursive: true });
    this.#bin = unpack(dir);
    const network = new Network(addresses.length);
    const names = ["127.0.0.1 localhost", ...addresses.map((name, port) => `${network.hostOf(port)} ${name}`), ""].join(
      "\n",
    );
    writeFileSync(join(dir, "hosts"), names);
    run("mount", ["--bind", join(dir, "hosts"), "/etc/hosts"]);
    run("mount", ["--bind", volume, "/var/lib"]); // The operator sees the checkpoints at the same path as the agents.
    const place = { network, volume: join(volume, "patina-checkpoints"), names };
    this.#hosts = new Map(
      addresses.map((name, port) => [name, new Host({ ...place, port, name, dir: join(dir, name) })]),
    );
    this.env = { XDG_CONFIG_HOME: home };
    process.chdir(home);
  }

  async attempt(...args: readonly string[]): Promise<CommandResult> {
    return runCommand(process.execPath, [this.#bin, ...args], this.env);
  }

  /** Prints a command, and returns its output. It must succeed. */
  async patina(...args: readonly string[]): Promise<string> {
    say(`$ patina ${args.join(" ")}`);
    const { status, stdout, stderr } = await this.attempt(...args);
    expectThat(status === 0, `patina ${args.join(" ")}: exit ${status}\n${stderr}${stdout}`);
    return stdout;
  }

  /** Repeats a command until it succeeds with such an output, and returns that. */
  async eventually(args: readonly string[], output = /^/): Promise<string> {
    let last: CommandResult | undefined;
    await until(
      `patina ${args.join(" ")}`,
      async () => {
        last = await this.attempt(...args);
        return last.status === 0 && output.test(last.stdout);
      },
      WITHIN_MS,
    ).catch((thrown: unknown) => {
      say(`${last?.stdout}${last?.stderr}`);
      throw thrown;
    });
    return last?.stdout ?? "";
  }

  /** Runs `patina join` on each machine that a `patina fleet` command has printed. */
  async deliver(printed: string): Promise<void> {
    for (const line of printed.trim().split("\n")) {
      const [address = "", file = ""] = line.split(" ");
      await this.#join(address, file);
    }
  }

  /** The command line of `patina` on every host. */
  get program(): readonly string[] {
    return [process.execPath, this.#bin];
  }

  host(address: string): Host {
    return must(this.#hosts.get(address), address);
  }

  /** The program runs until the sandbox ends. */
  startOn(address: string, ...program: readonly string[]): Started {
    say(`${address}$ ${program.join(" ")}`);
    const [command, ...args] = this.host(address).command(...program);
    return startProgram(command, args, this.env);
  }

  /** Does the work of `systemctl restart`. */
  async restart(address: string, cluster: string): Promise<void> {
    await this.stop(address);
    const agent = this.#launch(address, ["agent", "--config", `/etc/patina/${cluster}.toml`], "");
    this.#agents.set(address, agent);
    await agent.ready();
  }

  async stop(address: string): Promise<void> {
    const agent = must(this.#agents.get(address), address);
    this.#agents.delete(address);
    await agent.stop();
  }

  /** Without systemd, the first `join` on a machine stays in the foreground as its agent. */
  async #join(address: string, file: string): Promise<void> {
    say(`${address}$ patina join - < ${file}`);
    const agent = this.#launch(address, ["join", "-"], readFileSync(file, "utf8"));
    if (this.#agents.has(address))
      return expectThat((await agent.ended()) === 0, `join failed on ${address}: ${agent.lastWords()}`);
    this.#agents.set(address, agent);
    await agent.ready();
    say(`${address} is ready`);
  }

  #launch(address: string, args: readonly string[], input: string): Agent {
    const host = this.host(address);
    const agent = new Agent({
      name: address,
      api: `http://${address}:8080`,
      command: host.command(...this.program, ...args),
      input,
      env: address.startsWith("global") ? DNS : {},
      log: host.path("journal"),
      restarts: false,
    });
    agent.launch();
    return agent;
  }
}

/** Unpacks the package outside the checkout, where it finds none of the checkout's modules. Returns its command. */
function unpack(dir: string): string {
  const pack = ["pack", "--silent", "--offline", "--pack-destination", dir];
  const archive = execFileSync("npm", pack, { cwd: CHECKOUT, encoding: "utf8" }).trim();
  run("tar", ["--no-same-owner", "-xzf", join(dir, archive), "-C", dir]);
  return patinaIn(join(dir, "package"));
}
