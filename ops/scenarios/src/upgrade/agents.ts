/** A region of three agents and a global tier of three, set up as the first release did it. Each agent can run either release. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, cpSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { runCommand } from "@patina/cli/testing";
import { stringify } from "smol-toml";
import { expectThat, waitUntil } from "../real/cluster/wait-until.js";

const READY_WITHIN_MS = 60_000;

export class Agent {
  readonly cluster: string;
  readonly name: string;
  readonly host: string;
  readonly api: string;
  /** As a load balancer sees it. */
  isServing = false;
  /** Requests that it has not answered yet. */
  pending = 0;
  #process: ChildProcess | undefined;

  constructor(cluster: string, number: number) {
    this.cluster = cluster;
    this.name = `${cluster}-${number}`;
    this.host = `127.0.${cluster === "global" ? 1 : 2}.${number}`;
    this.api = `http://${this.host}:8080`;
  }

  /** `settings` override keys of the configuration file, which never changes. */
  async start(release: string, settings: Readonly<Record<string, string>> = {}): Promise<void> {
    const main = join(release, this.cluster === "global" ? "global" : "regional", "bundle/main.js");
    const log = openSync(`${this.name}.log`, "a");
    const child = spawn(process.execPath, [main, "--config", `${this.name}.toml`], {
      stdio: ["ignore", log, log],
      env: settings,
    });
    this.#process = child;
    closeSync(log);
    await waitUntil(`${this.name} is ready`, READY_WITHIN_MS, async () => {
      expectThat(
        child.exitCode === null,
        `${this.name} has ended: ${readFileSync(`${this.name}.log`, "utf8").slice(-1000)}`,
      );
      return (await fetch(`${this.api}/readyz`).catch(() => undefined))?.status === 200;
    });
    this.isServing = true;
  }

  async stop(): Promise<void> {
    this.isServing = false;
    await waitUntil(`${this.name} has answered its requests`, READY_WITHIN_MS, () => this.pending === 0);
    if (this.#process?.kill("SIGTERM") === true) await once(this.#process, "exit");
  }
}

/** Runs a release's command on this fleet, and returns its output. */
export async function patinaOf(release: string, ...args: readonly string[]): Promise<string> {
  const command = [join(release, "ops/cli/bin/patina.js"), ...args];
  const { status, stdout, stderr } = await runCommand(process.execPath, command, { PATINA_FLEET: "fleet.json" });
  expectThat(status === 0, `patina ${args.join(" ")}: exit ${status}\n${stderr}${stdout}`);
  return stdout.trim();
}

/** Writes certificates, configurations and the fleet file into the working directory. */
export async function setUp(release: string): Promise<{ readonly routers: Agent[]; readonly region: Agent[] }> {
  const [routers = [], region = []] = ["global", "iad"].map((cluster) => [1, 2, 3].map((n) => new Agent(cluster, n)));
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
  const listed = (agents: readonly Agent[]): object[] => agents.map(({ name, api }) => ({ name, api }));
  writeFileSync(
    "fleet.json",
    JSON.stringify({ checkpoints: store, regions: { iad: listed(region) }, global: listed(routers) }),
  );
  return { routers, region };
}
