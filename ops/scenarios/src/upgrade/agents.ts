/** A region of three agents and a global tier of three, set up as the first release did it. Each agent can run either release. */
import { cpSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { Agent, agentCommand, type CommandLine, expectThat, patinaIn, runCommand, until } from "@patina/testkit";
import { stringify } from "smol-toml";

const DRAINED_WITHIN_MS = 60_000;

/** An agent behind a load balancer, which drains it before it stops. */
export class BalancedAgent extends Agent {
  readonly cluster: string;
  readonly host: string;
  isServing = false;
  /** Requests that it has not answered yet. */
  pending = 0;

  constructor(cluster: string, number: number) {
    const [name, host] = [`${cluster}-${number}`, `127.0.${cluster === "global" ? 1 : 2}.${number}`];
    super({ name, api: `http://${host}:8080`, command: commandOf(cluster, name), log: `${name}.log`, restarts: false });
    this.cluster = cluster;
    this.host = host;
  }

  /** `settings` override keys of the configuration file, which never changes. */
  async serve(release: string, settings: Readonly<Record<string, string>> = {}): Promise<void> {
    this.command = commandOf(this.cluster, this.name, release);
    this.env = settings;
    await this.start();
    this.isServing = true;
  }

  override async stop(): Promise<void> {
    this.isServing = false;
    await until(`${this.name} has answered its requests`, () => this.pending === 0, DRAINED_WITHIN_MS);
    await super.stop();
  }
}

function commandOf(cluster: string, name: string, release?: string): CommandLine {
  return agentCommand(cluster === "global" ? "global" : "regional", `${name}.toml`, release);
}

/** Runs a release's command on this fleet, and returns its output. */
export async function patinaOf(release: string, ...args: readonly string[]): Promise<string> {
  const command = [patinaIn(release), ...args];
  const { status, stdout, stderr } = await runCommand(process.execPath, command, { PATINA_FLEET: "fleet.json" });
  expectThat(status === 0, `patina ${args.join(" ")}: exit ${status}\n${stderr}${stdout}`);
  return stdout.trim();
}

/** Writes certificates, configurations and the fleet file into the working directory. */
export async function setUp(
  release: string,
): Promise<{ readonly routers: BalancedAgent[]; readonly region: BalancedAgent[] }> {
  const [routers = [], region = []] = ["global", "iad"].map((cluster) =>
    [1, 2, 3].map((n) => new BalancedAgent(cluster, n)),
  );
  const store = `file://${resolve("checkpoints")}`;
  for (const cluster of ["global", "iad"]) await patinaOf(release, "tls", "ca", `ca/${cluster}`, "--cluster", cluster);
  cpSync("ca/iad/ca.crt", "regions/iad.crt");
  for (const { cluster, name, host } of [...routers, ...region]) {
    const isGlobal = cluster === "global";
    const tls = resolve("tls", name);
    await patinaOf(
      release,
      "tls",
      "issue",
      "--ca",
      `ca/${cluster}`,
      "--role",
      isGlobal ? "global" : "regional",
      "--out",
      tls,
    );
    const config = {
      node_dir: resolve("data", name),
      cluster: { name: cluster },
      gossip: {
        address: `${host}:7946`,
        seeds: (isGlobal ? routers : region).map((seed) => `${seed.host}:7946`),
        keyring: `${tls}/keyring.json`,
        tls: { ca: `${tls}/ca.crt`, cert: `${tls}/member.crt`, key: `${tls}/member.key` },
      },
      api: { address: `${host}:8080` },
      checkpoint: { store },
      ...(isGlobal
        ? { borders: { authorities: resolve("regions") } }
        : { worker: name, global: { apis: routers.map(({ api }) => api) } }),
    };
    writeFileSync(`${name}.toml`, stringify(config));
  }
  const listed = (agents: readonly BalancedAgent[]): object[] => agents.map(({ name, api }) => ({ name, api }));
  writeFileSync(
    "fleet.json",
    JSON.stringify({ checkpoints: store, regions: { iad: listed(region) }, global: listed(routers) }),
  );
  return { routers, region };
}
