/** A standalone worker with real containers of the app `shop`, and each way in which a user can look at that app. */
import { Resolver } from "node:dns/promises";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import {
  CHECKOUT,
  type Engine,
  type Fleet,
  type Host,
  needsRealNetwork,
  PATINA,
  runCommand,
  type Service,
} from "@patina/testkit";

/** The container's first process keeps running the shell commands that the test writes to /own/order. */
const OBEY = `trap 'exit $STOP_STATUS' TERM
serve() { [ "$up" ] || /busybox httpd -p $PORT -h /own; up=1; }
while :; do eval "$(/busybox cat /own/order)"; /busybox sleep 0.3; done`;
const HOST_NAME = "worker.test";
const FIRST_PORT = 7001;

export const SITE_NEEDS = needsRealNetwork("promtool");

export class ContainerSite {
  readonly fleet: Fleet;
  readonly host: Host;
  readonly engine: Engine;
  readonly registrar: Service;
  readonly #isDocker: boolean;
  readonly #ports = new Map<string, number>();

  constructor(fleet: Fleet, engine: Engine, isDocker: boolean) {
    this.fleet = fleet;
    this.host = fleet.host("iad-1");
    this.engine = engine;
    this.#isDocker = isDocker;
    const { dir, socket } = this.host;
    writeFileSync(join(dir, "hosts"), `127.0.0.1 localhost\n127.0.1.1 ${HOST_NAME}\n`); // As on Debian.
    const flags = ["--docker", engine.socket, "--agent", `unix:${socket}`, "--state", dir, "--address", HOST_NAME];
    this.registrar = this.host.startService("containers", [process.execPath, PATINA, "register", ...flags]);
  }

  async start(name: string, order: string, ...flags: readonly string[]): Promise<void> {
    const labels = ["--label=patina.app=shop", "--label=patina.check=http:/ every=500ms timeout=5s"];
    await this.startWithoutApp(name, order, ...labels, ...flags);
  }

  async startWithoutApp(name: string, order: string, ...flags: readonly string[]): Promise<void> {
    const port = FIRST_PORT + this.#ports.size;
    this.#ports.set(name, port);
    mkdirSync(join(this.fleet.dir, name));
    this.setPage(name, true);
    this.order(name, order);
    // Podman 4.3 may send no event for a stop, so only Docker can excuse any exit status.
    const ofEngine = this.#isDocker
      ? [`--publish=${port}:${port}`, "--env=STOP_STATUS=1"]
      : ["--network=host", "--env=STOP_STATUS=143"];
    const own = [
      `--name=${name}`,
      `--env=PORT=${port}`,
      `--label=patina.port=${port}`,
      `--volume=${this.fleet.dir}/${name}:/own`,
    ];
    const usual = ["-d", "--pull=never", "--ulimit=nofile=1000:1000", "--ulimit=nproc=1000:1000"];
    await this.engine.run(
      "run",
      ...usual,
      ...ofEngine,
      ...own,
      ...flags,
      "localhost/tiny",
      "/busybox",
      "sh",
      "-c",
      OBEY,
    );
  }

  order(name: string, commands: string): void {
    writeFileSync(join(this.fleet.dir, name, "order"), commands);
  }

  /** Without its page, a container answers with status 404. */
  setPage(name: string, exists: boolean): void {
    const path = join(this.fleet.dir, name, "index.html");
    if (exists) writeFileSync(path, name);
    else rmSync(path);
  }

  /** The containers that answer a request from another host. */
  async answering(): Promise<string[]> {
    const answers = [...this.#ports].map(async ([name, port]) => {
      const init = { method: "HEAD", signal: AbortSignal.timeout(2000) };
      const response = await fetch(`http://${this.host.ip}:${port}/`, init).catch(() => undefined);
      return response?.ok === true ? [name] : [];
    });
    return (await Promise.all(answers)).flat().sort();
  }

  async lookups(): Promise<Record<"api" | "dns" | "consul", string[]>> {
    const { client, dns } = this.host;
    const resolver = new Resolver();
    resolver.setServers([dns]);
    const { endpoints } = await client.request<{ endpoints: { port: number }[] }>("/v1/apps/shop/endpoints");
    const records = await resolver.resolveSrv("shop.patina.internal").catch(() => []);
    const response = await fetch(`http://${this.host.ip}:${this.host.ports.consul}/v1/health/service/shop?passing`);
    const entries = (await response.json()) as { Service: { Port: number } }[];
    const names = (found: readonly { port: number }[]): string[] =>
      found.map(({ port }) => must([...this.#ports.keys()][port - FIRST_PORT], `a container at ${port}`)).sort();
    return {
      api: names(endpoints),
      dns: names(records),
      consul: names(entries.map((it) => ({ port: it.Service.Port }))),
    };
  }

  /** Returns promtool's complaint unless exactly these alerts about apps fire once the present metrics have lasted. */
  async alertMismatch(wanted: readonly string[]): Promise<string> {
    const gauges = [...(await this.host.client.text("/metrics")).matchAll(/^(patina_\w+_apps\S*) (\d+)$/gm)];
    const expr = 'count by (alertname) (ALERTS{alertstate="firing",alertname=~"PatinaApp.*"})';
    const firing = wanted.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 }));
    const test = {
      interval: "1m",
      input_series: gauges.map(([, series, value]) => ({ series, values: `${value}+0x11` })),
      promql_expr_test: [{ expr, eval_time: "11m", exp_samples: firing }],
    };
    const path = join(this.fleet.dir, "alerts.json");
    writeFileSync(
      path,
      JSON.stringify({ rule_files: [join(CHECKOUT, "infra/observability/alerts.yaml")], tests: [test] }),
    );
    const { status, stdout, stderr } = await runCommand("promtool", ["test", "rules", path]);
    return status === 0 ? "" : stdout + stderr;
  }
}
