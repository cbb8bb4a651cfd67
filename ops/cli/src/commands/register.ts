/**
 * Defines the flags of `patina register`, which runs a registrar until it is stopped. A registrar watches a worker's
 * containers and services, or a Kubernetes cluster's pods, and keeps a machine row up to date for each.
 * `register-worker.ts` and `register-kubernetes.ts` start these two kinds of registrar.
 */
import { AppError, messageOf } from "@patina/base";
import { Command, Option } from "commander";
import { type KubernetesFlags, registerCluster } from "./register-kubernetes.js";
import { registerWorker, type WorkerFlags } from "./register-worker.js";

type RegisterFlags = WorkerFlags & KubernetesFlags & { readonly kubernetes?: string };

const SERVICE_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";
const NAME_A_SOURCE = "Add --docker, --services DIR, --consul or --from-consul.";

export function addRegister(program: Command): void {
  const workerOnlyOptions = [
    "docker",
    "services",
    "consul",
    "consulCatalog",
    "fromConsul",
    "internal",
    "address",
    "onlyPassing",
  ];
  withFlags(program.command("register"))
    .description("register and health-check this worker's containers and services, or register Kubernetes pods")
    .addOption(
      new Option(
        "--kubernetes <cluster>",
        "register the pods of Services labelled patina/app, under this cluster name; --agent may then list several URLs",
      ).conflicts(workerOnlyOptions),
    )
    .option(
      "--kubernetes-api <url>",
      "the URL of the Kubernetes API server (default: taken from this pod's environment)",
    )
    .option(
      "--kubernetes-account <dir>",
      "the service account directory, which holds `token` and `ca.crt`",
      SERVICE_ACCOUNT,
    )
    .option("--namespace <name>", "watch only this Kubernetes namespace, and change only its rows")
    .action(register);
}

function withFlags(command: Command): Command {
  return command
    .addOption(
      new Option("--docker [socket]", "register the containers of Docker or Podman").preset("/var/run/docker.sock"),
    )
    .option("--internal", "register the containers' own addresses instead of published ports")
    .addOption(
      new Option("--network <name>", "use the containers' own addresses in this network").implies({ internal: true }),
    )
    .addOption(
      new Option(
        "--compose-names <form>",
        "name Compose apps SERVICE or PROJECT-SERVICE (default: service, with a warning if projects share a service name)",
      ).choices(["service", "project"]),
    )
    .option("--services <dir>", "register the services defined by the TOML, JSON and HCL files in this directory")
    .addOption(
      new Option("--consul [address]", "accept service registrations through Consul's API at this address").preset(
        "127.0.0.1:8500",
      ),
    )
    .option("--consul-catalog <url>", "forward Consul lookups to this [consul] listener (default: this worker's agent)")
    .addOption(
      new Option("--from-consul", "mirror the services of this host's Consul agent, at CONSUL_HTTP_ADDR").conflicts([
        "consul",
        "consulCatalog",
        "leave",
      ]),
    )
    .option("--only-passing", "treat a health check with the status warning as failed")
    .addOption(
      new Option(
        "--state <dir>",
        "the directory in which services are saved across restarts (default: ~/.config/patina)",
      ).env("STATE_DIRECTORY"),
    )
    .option(
      "--agent <url>",
      "this worker's agent, as a URL or unix:/PATH (default: the agent started by `patina join` or `npm start`)",
    )
    .option("--address <host>", "the address at which other hosts reach this worker (default: its agent's address)")
    .addOption(
      new Option("--leave", "remove all registered rows of this worker, cluster or namespace, and exit").conflicts([
        "docker",
        "services",
        "consul",
      ]),
    );
}

async function register(flags: RegisterFlags): Promise<void> {
  if (flags.kubernetes !== undefined) return registerCluster(flags.kubernetes, flags);
  if (flags.kubernetesApi !== undefined || flags.namespace !== undefined)
    throw new AppError("bad-request", "--kubernetes-api and --namespace need a cluster", {
      hint: "Add --kubernetes NAME.",
    });
  if (!hasSource(flags) && flags.leave !== true)
    throw new AppError("bad-request", "there is nothing to register", { hint: NAME_A_SOURCE });
  return registerWorker(flags);
}

function hasSource({ docker, services, consul, fromConsul }: WorkerFlags): boolean {
  return [docker, services, consul, fromConsul].some((flag) => flag !== undefined);
}

/**
 * Validates flags that a systemd unit will later pass to `patina register`. Throws `bad-request` if they are invalid.
 */
export function checkRegisterFlags(words: readonly string[]): void {
  const command = withFlags(
    new Command()
      .helpOption(false)
      .exitOverride()
      .configureOutput({ writeErr: () => undefined }),
  );
  try {
    command.parse(words, { from: "user" });
  } catch (cause) {
    const hint = "`patina register --help` lists its flags.";
    throw new AppError("bad-request", `--register: ${messageOf(cause).replace(/^error: /, "")}`, { cause, hint });
  }
  if (!hasSource(command.opts<RegisterFlags>()))
    throw new AppError("bad-request", "--register: there is nothing to register", { hint: NAME_A_SOURCE });
}
