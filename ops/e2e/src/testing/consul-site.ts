/** Two datacenters of real Consul and one cluster of real Nomad, on the workers of a fleet with the real network. None of them asks for updates. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "@patina/base";
import { expectThat, type Fleet, type Host, outputOf, type Service, until } from "@patina/testkit";
import { WITHIN_MS } from "./replicas.ts";

export const NO_UPDATES = { CHECKPOINT_DISABLE: "1" };
/** These would ask a cloud's metadata address. */
export const CLOUD_FINGERPRINTS = "env_aws,env_gce,env_azure,env_digitalocean";
/** Nomad would leave control groups of its own on the computer. */
const WITHOUT_CGROUPS = 'mount -t tmpfs none /sys/fs/cgroup && exec "$@"';
const WEB_SERVER = `const { NOMAD_IP_http: ip, NOMAD_PORT_http: port, TEXT } = process.env;
require("node:http").createServer((_, it) => it.end(TEXT)).listen(Number(port), ip)`;

export function fileOn(host: Host, name: string, text: string): string {
  writeFileSync(join(host.dir, name), text);
  return join(host.dir, name);
}

/** The first worker of each region is its server. */
export function startConsulOn(fleet: Fleet, host: Host): Service {
  const [server = host] = fleet.hosts(host.cluster);
  const config = {
    datacenter: host.cluster,
    node_name: host.name,
    data_dir: join(host.dir, "consul"),
    bind_addr: host.ip,
    client_addr: "0.0.0.0",
    disable_update_check: true,
    log_level: "warn",
    ...(server === host
      ? { server: true, bootstrap: true, retry_join_wan: [fleet.host("iad-1").ip], retry_interval_wan: "1s" }
      : { retry_join: [server.ip], retry_interval: "1s" }),
  };
  const file = fileOn(host, "consul.json", JSON.stringify(config));
  return host.startService("consul", ["consul", "agent", "-config-file", file], NO_UPDATES);
}

/** `iad-1` is also the server. The log names each service that Nomad registers again. */
export function startNomadOn(fleet: Fleet, host: Host): Service {
  const server = fleet.host("iad-1");
  const config = `
    name = "${host.name}"
    datacenter = "${host.cluster}"
    data_dir = "${join(host.dir, "nomad")}"
    disable_update_check = true
    log_level = "${host.name === "iad-2" ? "trace" : "warn"}"
    advertise { http = "${host.ip}", rpc = "${host.ip}", serf = "${host.ip}" }
    server { enabled = ${String(host === server)}, bootstrap_expect = 1 }
    client {
      enabled = true
      servers = ["${server.ip}"]
      network_interface = "eth0"
      cpu_total_compute = 4000
      options { "fingerprint.denylist" = "${CLOUD_FINGERPRINTS}", "driver.allowlist" = "raw_exec" }
    }
    plugin "raw_exec" { config { enabled = true, no_cgroups = true } }`;
  const command = ["nomad", "agent", "-config", fileOn(host, "nomad.hcl", config)];
  return host.startService("nomad", ["sh", "-c", WITHOUT_CGROUPS, "sh", ...command], NO_UPDATES);
}

/** Each instance answers with its node and its version. */
function jobOf(version: number): string {
  const group = (datacenter: string, count: number): string => `
    group "${datacenter}" {
      count = ${count}
      constraint {
        attribute = "\${node.datacenter}"
        value = "${datacenter}"
      }
      spread { attribute = "\${node.unique.name}" }
      update {
        canary = ${count}
        max_parallel = ${count}
        auto_promote = true
        min_healthy_time = "2s"
      }
      migrate { min_healthy_time = "2s" }
      network {
        port "http" {}
      }
      task "web" {
        driver = "raw_exec"
        shutdown_delay = "6s"
        config {
          command = "${process.execPath}"
          args = ["-e", ${JSON.stringify(WEB_SERVER)}]
        }
        env { TEXT = "\${node.unique.name} v${version}" }
        logs { disabled = true }
        service {
          name = "web"
          port = "http"
          tags = ["v${version}", "patina.weight=1"]
          check {
            type = "http"
            path = "/"
            interval = "1s"
            timeout = "5s"
          }
        }
      }
    }`;
  return `job "web" {\n datacenters = ["iad", "fra"]\n${group("iad", 2)}\n${group("fra", 1)}\n}`;
}

/** Runs a job on `host` whose service has fields that Patina's catalog cannot carry. The returned function stops it. */
export async function runUnusualJob(host: Host): Promise<() => Promise<unknown>> {
  const job = `job "unusual" {
    datacenters = ["${host.cluster}"]
    constraint {
      attribute = "\${node.unique.name}"
      value = "${host.name}"
    }
    task "unusual" {
      driver = "raw_exec"
      config {
        command = "/bin/sleep"
        args = ["600"]
      }
      logs { disabled = true }
      service {
        name = "unusual"
        enable_tag_override = true
        tagged_addresses { public = "192.0.2.1" }
      }
    }
  }`;
  await outputOf(host.run(["nomad", "job", "run", "-detach", fileOn(host, "unusual.nomad", job)], NO_UPDATES));
  return async () => outputOf(host.run(["nomad", "job", "stop", "-detach", "unusual"], NO_UPDATES));
}

/** Deploys one version of the app `web` after the other. */
export class Deploys {
  finished = 0;
  readonly #host: Host;
  readonly #running: Promise<void>;
  #isStopped = false;
  #failure: unknown;
  #pause: Promise<unknown> | undefined;

  constructor(host: Host) {
    this.#host = host;
    this.#running = this.#run().catch((thrown: unknown) => void (this.#failure = thrown));
  }

  /** Waits until a further deploy has ended. */
  async untilNext(): Promise<void> {
    const before = this.finished;
    await until("Nomad has deployed", () => this.finished > before || this.#failure !== undefined, 2 * WITHIN_MS);
    expectThat(this.#failure === undefined, `a deploy has failed: ${messageOf(this.#failure)}`);
  }

  /**
   * Runs `action` between two deploys, once the former version has ended. Nomad may never finish a deploy whose canaries a drain has stopped,
   * nor the drain of a node whose allocations were all stopping already.
   */
  async between(action: () => Promise<unknown>): Promise<void> {
    const hasEnded = async (): Promise<boolean> => {
      const answer = await fetch(`http://${this.#host.ip}:4646/v1/job/web/allocations`);
      const all = (await answer.json()) as { DesiredStatus: string; ClientStatus: string }[];
      return !all.some((it) => it.DesiredStatus !== "run" && ["pending", "running"].includes(it.ClientStatus));
    };
    const done = this.untilNext()
      .then(async () => until("the former version has ended", hasEnded, WITHIN_MS))
      .then(action);
    this.#pause = done.catch(() => undefined); // The caller gets the error.
    await done;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async #run(): Promise<void> {
    for (; !this.#isStopped; this.finished++, await this.#pause) {
      const file = fileOn(this.#host, "web.nomad", jobOf(this.finished));
      await outputOf(this.#host.run(["nomad", "job", "run", "-detach", file], NO_UPDATES));
      const isOver = async (): Promise<boolean> => {
        const answer = await fetch(`http://${this.#host.ip}:4646/v1/job/web/deployment`);
        const last = (await answer.json()) as { JobVersion: number; Status: string } | null;
        return this.#isStopped || (last?.JobVersion === this.finished && last.Status === "successful");
      };
      await until(`version ${this.finished} is deployed`, isOver, 2 * WITHIN_MS);
    }
  }
}
