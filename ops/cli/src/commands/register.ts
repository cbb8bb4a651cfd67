/** `patina register`: keeps rows for this worker's containers and services, until it is stopped. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import { parseAddress } from "@patina/endpoints";
import { learnApi, useCaller } from "@patina/fleet";
import {
  ConsulAgent,
  consulListener,
  Docker,
  ownAgent,
  OwnRows,
  Registrar,
  ServiceFiles,
  type Source,
  type SourceName,
  SOURCES,
} from "@patina/registrar";
import { type Command, Option } from "commander";
import { configDir } from "../contexts/contexts.js";
import { localAgent } from "../contexts/local-agent.js";
import { note } from "../output.js";

interface RegisterFlags {
  readonly agent?: string;
  readonly address?: string;
  readonly docker?: string;
  readonly internal?: boolean;
  readonly services?: string;
  readonly consul?: string;
  readonly consulCatalog?: string;
  readonly state?: string;
  readonly leave?: boolean;
}

export function addRegister(program: Command): void {
  program
    .command("register")
    .description("register this worker's containers and services, and check their health")
    .addOption(new Option("--docker [socket]", "follow Docker or Podman").preset("/var/run/docker.sock"))
    .option("--internal", "register the containers' own addresses instead of published ports")
    .option("--services <dir>", "follow the TOML and JSON files in this directory")
    .addOption(new Option("--consul [address]", "accept Consul's registration requests").preset("127.0.0.1:8500"))
    .option("--consul-catalog <url>", "look services up at this [consul] listener (default: in this worker's region)")
    .addOption(
      new Option("--state <dir>", "where Consul's registrations are kept (default: ~/.config/patina)").env(
        "STATE_DIRECTORY",
      ),
    )
    .option("--agent <url>", "this worker's agent: a URL or unix:/PATH (default: that of `patina join` or `npm start`)")
    .option("--address <host>", "where other machines reach this worker (default: its agent's address)")
    .addOption(
      new Option("--leave", "remove all registered rows of this worker, and end").conflicts([
        "docker",
        "services",
        "consul",
      ]),
    )
    .action(register);
}

async function register(flags: RegisterFlags): Promise<void> {
  if ((flags.docker ?? flags.services ?? flags.consul ?? flags.leave) === undefined) {
    throw new AppError("bad-request", "there is nothing to register", {
      hint: "Add --docker, --services DIR or --consul.",
    });
  }
  const client = new PatinaClient(flags.agent ?? localAgent());
  const { region, worker, host } = await identify(client, flags.address);
  const file = join(flags.state ?? configDir(), `registered-${encodeURIComponent(worker)}.json`);
  if (flags.leave === true) return leave(client, worker, file);
  const open = async (name: SourceName, source: Source): Promise<Registrar> =>
    Registrar.open({ source, rows: new OwnRows(client, worker, name), host, say: note });
  const watched = [
    ...(flags.docker === undefined ? [] : [["docker", new Docker(flags.docker, flags.internal === true)] as const]),
    ...(flags.services === undefined ? [] : [["file", new ServiceFiles(flags.services)] as const]),
  ];
  const stop = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => stop.abort());
  const work = watched.map(([name, source]) => async (): Promise<unknown> => {
    const registrar = await open(name, source);
    return Promise.all([source.watch(registrar.wake, stop.signal), registrar.run(stop.signal)]);
  });
  if (flags.consul !== undefined) {
    const agent = new ConsulAgent({
      address: flags.consul,
      catalog: flags.consulCatalog === undefined ? ownAgent(client) : consulListener(flags.consulCatalog),
      file,
      self: { datacenter: region, node: worker, host },
      say: note,
    });
    const registrar = await open("consul", agent);
    const server = await agent.serve(registrar);
    work.push(async () => registrar.run(stop.signal).finally(() => void server.close()));
  }
  note(`registering for ${worker} in ${region}, at ${host}. The rows stay when this command ends.`);
  await Promise.all(work.map(async (start) => start())).finally(() => stop.abort());
}

async function leave(client: PatinaClient, worker: string, file: string): Promise<void> {
  for (const name of SOURCES) {
    const [problem] = await new OwnRows(client, worker, name).write(new Map(), true, note);
    if (problem !== undefined) throw new AppError("sql-error", problem);
  }
  rmSync(file, { force: true });
}

async function identify(
  client: PatinaClient,
  address: string | undefined,
): Promise<{ region: string; worker: string; host: string }> {
  useCaller({ regions: {}, global: [] }, process.env);
  const { cluster: region = "" } = await client.request<{ cluster?: string }>("/livez");
  learnApi(client.url, region);
  const { self: worker } = await client.request<{ self?: string }>("/v1/workers", { accept: [404] });
  if (worker === undefined)
    throw new AppError("bad-request", `${client.url} is not a regional agent of this release`, {
      hint: "Name this worker's own agent.",
    });
  const text = address ?? (await client.request<{ self: { address: string } }>("/v1/members")).self.address;
  const host = parseAddress(text)?.host;
  if (host === undefined) throw new AppError("bad-request", `--address ${text}: must be a name or an address`);
  return { region, worker, host };
}
