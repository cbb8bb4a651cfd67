/** A standalone worker with systemd, Patina's real units, and a real engine whose containers belong to the app `shop`. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  expectThat,
  outputOf,
  type PackagedEngine,
  runPatina,
  setUpEngine,
  succeeds,
  type SystemdHost,
  SystemdHosts,
  until,
} from "@patina/testkit";
import { ShopViews, SOON } from "./shop-views.ts";

/** The container's first process keeps running the shell commands that the test writes to /own/order. */
const OBEY = `trap 'exit $STOP_STATUS' TERM
trap ': >/own/reloaded' HUP
serve() { [ "$up" ] || /busybox httpd -p 80 -h /own; up=1; }
while :; do eval "$(/busybox cat /own/order)"; /busybox sleep 0.3; done`;
const COMMAND = "/busybox sh /own/obey";
const IMAGE = "localhost/tiny";
const QUICK_CHECK = "http:/ every=500ms timeout=5s";
const HOST_NAME = "worker.test";
const REGISTRAR = "patina-register@iad";
/** A host's boot id is only mounted over this computer's, and Debian 12 drops that mount for these options. */
const OWN_BOOT_ID = String.raw`[Service]\nProtectKernelTunables=no\nProtectControlGroups=no\n`;
const [FIRST_PORT, DNS_PORT, CONSUL_PORT] = [7001, 8600, 8501];

export interface ContainerOptions {
  /** Further flags of `run`, as a shell would read them. */
  readonly flags?: string;
  /** The label `patina.check`. */
  readonly check?: string;
  /** The container's exit status after SIGTERM. */
  readonly stopStatus?: number;
  readonly command?: string;
  /** The container that has already published the port which this one asks for. */
  readonly portOf?: string;
  /** The labels that name the app. */
  readonly app?: string;
}

export class ContainerSite {
  readonly host: SystemdHost;
  readonly views: ShopViews;
  readonly engine: PackagedEngine;
  readonly version: string;
  readonly stop: () => Promise<void>;
  readonly #socket: string;
  readonly #ports: Map<string, number>;
  #units: string[] = [];

  private constructor(parts: Pick<ContainerSite, "host" | "views" | "engine" | "version" | "stop">, own: Own) {
    this.host = parts.host;
    this.views = parts.views;
    this.engine = parts.engine;
    this.version = parts.version;
    this.stop = parts.stop;
    this.#socket = own.socket;
    this.#ports = own.ports;
  }

  static async start(engine: PackagedEngine): Promise<ContainerSite> {
    const hosts = await SystemdHosts.start(["iad-1"], { ...engine.software, runsContainers: true });
    const host = hosts.host("iad-1");
    const dir = mkdtempSync(join(tmpdir(), "patina-operator-"));
    const stopHosts = async (): Promise<void> => {
      await hosts.stop();
      rmSync(dir, { recursive: true });
    };
    try {
      const { socket, version } = await setUpEngine(host, engine);
      const env = await joinFleet(hosts, dir, registerFlags(socket));
      const ports = new Map<string, number>();
      const read = async (path: string): Promise<string> => readApi(host, path);
      const dns = `${host.ip}:${DNS_PORT}`;
      const views = await ShopViews.open({ ip: host.ip, dns, consulPort: CONSUL_PORT, read, env, dir, ports });
      const stop = async (): Promise<void> => {
        await views.close();
        await stopHosts();
      };
      return new ContainerSite({ host, views, engine, version, stop }, { socket, ports });
    } catch (thrown) {
      await stopHosts();
      throw thrown;
    }
  }

  get isDocker(): boolean {
    return this.engine.program === "docker";
  }

  /** Runs the engine's command with these arguments, as a shell would read them. */
  async cli(line: string): Promise<string> {
    return this.host.run(`${this.engine.program} ${line}`);
  }

  /** For a command that the engine must refuse. */
  async cliFails(line: string): Promise<void> {
    const { status } = await this.host.attempt(`${this.engine.program} ${line}`);
    expectThat(status !== 0, `${line} has succeeded`);
  }

  async exec(sql: string): Promise<void> {
    await this.host.run('patina exec --addr unix:/var/lib/patina/iad/api.sock --region iad "$SQL"', {
      env: { SQL: sql },
    });
  }

  async run(name: string, order: string, options: ContainerOptions = {}): Promise<void> {
    await this.cli(`run --detach ${this.prepare(name, order, options)}`);
  }

  /** Writes a container's files, and returns the arguments that create it. */
  prepare(name: string, order: string, options: ContainerOptions = {}): string {
    const { flags = "", check = QUICK_CHECK, command = COMMAND, app = "--label=patina.app=shop" } = options;
    // Podman sends no event for a stop, so only Docker can excuse any exit status.
    const { portOf = name, stopStatus = this.isDocker ? 1 : 143 } = options;
    this.writeFiles(name, order);
    const own = `--name=${name} --publish=${this.#portOf(portOf)}:80 --mount=type=bind,src=/srv/${name},dst=/own`;
    return `${own} --env=STOP_STATUS=${stopStatus} ${app} '--label=patina.check=${check}' ${flags} ${IMAGE} ${command}`;
  }

  /**
   * Installs the unit `NAME.service`, whose server exits with 1 when it is stopped. Podman 4.3 has no Quadlet, but
   * generates an equivalent unit.
   */
  async installQuadlet(name: string, order: string, restart: "no" | "always", flags = ""): Promise<void> {
    this.#units.push(name);
    const service = `[Unit]\nStartLimitIntervalSec=0\n[Service]\nRestart=${restart}\nRestartSec=1\n`;
    const install = "[Install]\nWantedBy=multi-user.target\n";
    if (this.engine.software.suite === "bookworm") {
      await this.cli(`create ${this.prepare(name, order, { flags, stopStatus: 1 })}`);
      const unit = await this.cli(`generate systemd --new --name ${name}`);
      await this.cli(`rm ${name}`);
      writeFileSync(this.host.pathOf(`/etc/systemd/system/${name}.service`), unit + service + install);
      await this.host.run(`systemctl enable ${name}`);
      return;
    }
    this.writeFiles(name, order);
    const container = `[Container]\nImage=${IMAGE}\nExec=${COMMAND}\nPublishPort=${this.#portOf(name)}:80
Volume=/srv/${name}:/own\nEnvironment=STOP_STATUS=1\nLabel=patina.app=shop "patina.check=${QUICK_CHECK}"\nPodmanArgs=${flags}\n`;
    const input = container + service + install;
    await this.host.run(`install -D /dev/stdin /etc/containers/systemd/${name}.container <<<"$(cat)"`, { input });
    await this.host.run("systemctl daemon-reload");
  }

  writeFiles(name: string, order: string): void {
    mkdirSync(this.pathOf(name, ""), { recursive: true });
    writeFileSync(this.pathOf(name, "obey"), OBEY);
    this.setPage(name, true);
    this.order(name, order);
  }

  /** Where the test finds a file of the container's directory /own. */
  pathOf(name: string, file: string): string {
    return this.host.pathOf(`/srv/${name}/${file}`);
  }

  order(name: string, commands: string): void {
    writeFileSync(this.pathOf(name, "order"), commands);
  }

  /** Without its page, a container answers with status 404. */
  setPage(name: string, exists: boolean): void {
    if (exists) writeFileSync(this.pathOf(name, "index.html"), name);
    else rmSync(this.pathOf(name, "index.html"));
  }

  /**
   * The bridge of Podman 4.3 borrows its MAC address from a container. When that container exits, the others are
   * unreachable until their ARP entries expire, unless the address has been set explicitly.
   */
  async pinBridgeAddress(): Promise<void> {
    if (!this.isDocker) await this.host.attempt("ip link set podman0 address $(cat /sys/class/net/podman0/address)");
  }

  async untilListed(name: string): Promise<void> {
    await until(`${name} is listed`, async () => (await this.views.lookups()).api.includes(name), SOON.timeout);
  }

  /** Waits until the engine has no running container of this name. */
  async untilExited(name: string): Promise<void> {
    const hasExited = async (): Promise<boolean> => (await this.cli(`ps --quiet --filter name=${name}`)) === "";
    await until(`${name} has exited`, hasExited, SOON.timeout);
  }

  /** Returns once the new registrar has written its rows. `meanwhile` happens while there is no registrar. */
  async restartRegistrar(meanwhile?: () => unknown): Promise<void> {
    await this.host.run(`systemctl stop ${REGISTRAR}`);
    await meanwhile?.();
    // Only the new registrar can write the row of this container, which never starts.
    await this.host.attempt(`${this.engine.program} rm marker`);
    const id = await this.cli(`create --name=marker --label=patina.app=marker ${IMAGE} /busybox`);
    await this.host.run(`systemctl start ${REGISTRAR}`);
    const hasRow = async (): Promise<boolean> =>
      (await readApi(this.host, "/v1/explain/marker")).includes(id.slice(0, 12));
    await until("the new registrar has written its rows", hasRow, SOON.timeout);
  }

  /** Removes the containers and units, and gives the next situation a registrar that remembers nothing. */
  async reset(moreFlags = ""): Promise<void> {
    const { program } = this.engine;
    // A failed situation may have left the engine stopped, and systemd limits how often Docker starts.
    await this.host.run(`systemctl reset-failed && systemctl start ${program}.socket`);
    await this.restartRegistrar(async () => {
      for (const unit of this.#units)
        await this.host.run(`systemctl stop ${unit}
          rm -f /etc/containers/systemd/${unit}.container /etc/systemd/system/{,*.wants/}${unit}.service
          systemctl daemon-reload`);
      // Podman 4.3 fails to remove a container that is just exiting.
      const removeAll = `${program} ps --all --quiet | xargs -r ${program} rm --force ${this.isDocker ? "" : "--time=0"}`;
      await until("all containers are removed", async () => succeeds(this.host.run(removeAll)), SOON.timeout);
      await this.host.run(`rm -rf /srv/* /var/lib/patina-register/*
        echo 'REGISTER_FLAGS="${registerFlags(this.#socket)} ${moreFlags}"' >/etc/patina/iad.register.env`);
    });
    this.#units = [];
    this.#ports.clear();
  }

  /** What a reader needs to understand a failed step. */
  async evidence(sinceMs: number): Promise<string> {
    const [program, since] = [this.engine.program, Math.floor(sinceMs / 1000)];
    const { stdout, stderr } = await this.host.attempt(`set +e
      ${program} events --since ${since} ${this.isDocker ? "--until 0s" : "--stream=false"} --filter type=container |
        grep -v marker | sed -E 's/([0-9a-f]{12})[0-9a-f]{52}/\\1/; s/patina[.]check=[^,)]*//' | tail -n 40
      ${program} ps --all --quiet | xargs -r ${program} inspect --format '{{.Name}} {{.RestartCount}} {{json .State}}'
      journalctl --unit ${REGISTRAR} --since @${since} --output cat _TRANSPORT=stdout | grep -v ^registering | tail`);
    return `${stdout}${stderr}${await readApi(this.host, "/v1/explain/shop")}`;
  }

  #portOf(name: string): number {
    const port = this.#ports.get(name) ?? FIRST_PORT + this.#ports.size;
    this.#ports.set(name, port);
    return port;
  }
}

interface Own {
  readonly socket: string;
  readonly ports: Map<string, number>;
}

function registerFlags(socket: string): string {
  return `--docker ${socket} --address ${HOST_NAME}`;
}

async function readApi(host: SystemdHost, path: string): Promise<string> {
  return host.run(`curl --silent --unix-socket /var/lib/patina/iad/api.sock http://localhost${path}`);
}

/** Creates the fleet in `dir`, as on a workstation, and returns the operator's environment. */
async function joinFleet(hosts: SystemdHosts, dir: string, flags: string): Promise<Record<string, string>> {
  const host = hosts.host("iad-1");
  const [fleet, bundle] = [join(dir, "fleet"), join(dir, "iad-1.machine")];
  const env = { PATINA_FLEET_DIR: fleet, XDG_CONFIG_HOME: dir };
  await outputOf(runPatina(["fleet", "init", "--region=iad", "--standalone", `--dns=${host.ip}:${DNS_PORT}`], env));
  await outputOf(runPatina(["fleet", "add", "iad-1", "--region=iad", `--address=${host.ip}`, `--out=${bundle}`], env));
  // As on Debian, the host's own name stands for a loopback address.
  await host.run(String.raw`echo 127.0.1.1 ${HOST_NAME} >>/etc/hosts
    mkdir -p /etc/patina
    printf '[consul]\naddress = "${host.ip}:${CONSUL_PORT}"\nanonymous = "read"\n' >/etc/patina/iad.local.toml
    mkdir /etc/systemd/system/${REGISTRAR}.service.d
    printf '${OWN_BOOT_ID}' >/etc/systemd/system/${REGISTRAR}.service.d/boot.conf
    patina join ${hosts.share(bundle)} --register '${flags}'`);
  return { ...env, PATINA_FLEET: fleet };
}
