/**
 * Stands in for the kubelet, in a sandbox. It runs the pods that the controllers have made, each in its own network and mounts, with
 * its commands, environment and user. The checkout stands for the image, and /etc/hosts for the cluster's DNS.
 */
import { chownSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { monotonicMs } from "@patina/system";
import {
  CHECKOUT,
  type CommandLine,
  expectThat,
  expectWithin,
  type Kubernetes,
  type Network,
  outputOf,
  run,
  runCommand,
  Service,
  until,
} from "@patina/testkit";

const CORE = "/api/v1/namespaces/default";
const WITHIN_MS = 180_000;
/** That of the image, without its init process and Node's flag. */
const ENTRYPOINT = ["node"];
/** A user namespace has only one user. */
const HAS_USERS = readFileSync("/proc/self/uid_map", "utf8").includes("4294967295");

type Probe = { readonly httpGet: { readonly path: string; readonly port: string } };

interface Container {
  readonly name: string;
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  readonly env?: readonly { name: string; value?: string; valueFrom?: { fieldRef: { fieldPath: string } } }[];
  readonly envFrom?: readonly { secretRef: { name: string } }[];
  readonly volumeMounts: readonly { name: string; mountPath: string; readOnly?: boolean }[];
  readonly ports?: readonly { name: string; containerPort: number }[];
  readonly lifecycle?: { readonly preStop: { readonly exec: { readonly command: readonly string[] } } };
  readonly startupProbe?: Probe;
  readonly livenessProbe?: Probe;
  readonly readinessProbe?: Probe;
}

interface Volume {
  readonly name: string;
  readonly persistentVolumeClaim?: { readonly claimName: string };
  readonly secret?: { readonly secretName: string; readonly defaultMode: number };
  /** The API server adds one for a service account's token. */
  readonly projected?: object;
}

interface Pod {
  readonly metadata: { readonly name: string };
  readonly spec: {
    readonly subdomain?: string;
    readonly serviceAccountName: string;
    readonly terminationGracePeriodSeconds: number;
    readonly securityContext: { readonly runAsUser: number; readonly fsGroup: number };
    readonly initContainers?: readonly Container[];
    readonly containers: readonly Container[];
    readonly volumes: readonly Volume[];
  };
}

interface Placed {
  readonly pod: Pod;
  /** Its place in the network. No other pod ever gets it. */
  readonly slot: number;
  readonly services: Service[];
  /** The containers' hooks `preStop`. */
  readonly hooks: CommandLine[];
}

export class Kubelet {
  readonly #kubernetes: Kubernetes;
  readonly #network: Network;
  readonly #dir: string;
  readonly #placed = new Map<string, Placed>();
  #slots = 0;

  constructor(kubernetes: Kubernetes, network: Network, dir: string) {
    [this.#kubernetes, this.#network, this.#dir] = [kubernetes, network, dir];
    this.#writeNames();
    run("mount", ["--bind", join(dir, "hosts"), "/etc/hosts"]);
  }

  get names(): string[] {
    return [...this.#placed.keys()];
  }

  ipOf(name: string): string {
    return this.#network.hostOf(must(this.#placed.get(name), name).slot);
  }

  /** Waits until the chart has so many pods, runs the new ones, and waits for their probes. */
  async runPods(count: number): Promise<void> {
    let items: Pod[] = [];
    await until(
      `the controllers have made ${count} pods`,
      async () => {
        ({ items } = await this.#kubernetes.call<{ items: Pod[] }>(
          "GET",
          `${CORE}/pods?labelSelector=app.kubernetes.io/name=patina`,
        ));
        return items.length === count;
      },
      WITHIN_MS,
    );
    const fresh = items.filter(({ metadata }) => !this.#placed.has(metadata.name));
    const placed = fresh.map((pod): Placed => ({ pod, slot: this.#slots++, services: [], hooks: [] }));
    for (const each of placed) this.#placed.set(each.pod.metadata.name, each);
    this.#writeNames();
    await Promise.all(placed.map(async (each) => this.#run(each)));
  }

  /** Its controller then makes it again. */
  async deletePod(name: string, how: "stop" | "kill"): Promise<void> {
    const { pod, services, hooks } = must(this.#placed.get(name), name);
    const beganMs = monotonicMs();
    if (how === "stop") for (const [program, ...args] of hooks) await outputOf(runCommand(program, args));
    await Promise.all(services.map(async (service) => service[how]()));
    expectWithin(pod.spec.terminationGracePeriodSeconds * 1000, monotonicMs() - beganMs);
    this.#placed.delete(name);
    this.#writeNames();
    await this.#kubernetes.call("DELETE", `${CORE}/pods/${name}?gracePeriodSeconds=0`);
  }

  loseVolume(claim: string): void {
    rmSync(join(this.#dir, claim), { recursive: true });
  }

  async #run(placed: Placed): Promise<void> {
    const { metadata, spec } = placed.pod;
    const volumes = new Map<string, string>();
    for (const volume of spec.volumes) volumes.set(volume.name, await this.#provide(placed.pod, volume));
    const start = async (container: Container): Promise<Service> => {
      const name = `${metadata.name}-${container.name}`;
      const command = await this.#commandOf(placed, container, volumes);
      const service = new Service({ name, command, log: join(this.#dir, `${name}.log`) });
      placed.services.push(service);
      service.launch();
      return service;
    };
    for (const container of spec.initContainers ?? []) {
      const service = await start(container);
      await until(
        () => `${service.name} succeeds: ${service.lastWords()}`,
        () => !service.isWanted,
        WITHIN_MS,
      );
    }
    const ip = this.ipOf(metadata.name);
    for (const container of spec.containers) {
      const service = await start(container);
      const hook = container.lifecycle?.preStop.exec;
      if (hook !== undefined)
        placed.hooks.push(await this.#commandOf(placed, { ...container, ...hook, args: [] }, volumes));
      for (const { httpGet } of [container.startupProbe, container.livenessProbe, container.readinessProbe].flatMap(
        (it) => it ?? [],
      )) {
        const port = container.ports?.find(({ name }) => name === httpGet.port)?.containerPort;
        const passes = async () =>
          (await fetch(`http://${ip}:${port}${httpGet.path}`).catch(() => undefined))?.ok === true;
        await until(() => `${service.name} passes ${httpGet.path}: ${service.lastWords()}`, passes, WITHIN_MS);
      }
    }
    await this.#kubernetes.setPod(metadata.name, ip, true);
  }

  /** Returns the volume's directory. */
  async #provide({ spec }: Pod, { persistentVolumeClaim: claim, secret, projected }: Volume): Promise<string> {
    if (projected !== undefined) return this.#kubernetes.accountDir(spec.serviceAccountName);
    const dir = claim === undefined ? mkdtempSync(join(this.#dir, "volume-")) : join(this.#dir, claim.claimName);
    mkdirSync(dir, { recursive: true });
    run("chmod", [secret === undefined ? "2770" : "2750", dir]);
    // Some drivers do this at every mount, whatever the pod's policy says.
    if (claim !== undefined) run("chmod", ["-R", "g+rw", dir]);
    if (HAS_USERS) chownSync(dir, 0, spec.securityContext.fsGroup);
    for (const [name, bytes] of secret === undefined ? [] : await this.#secret(secret.secretName))
      writeFileSync(join(dir, name), bytes, { mode: secret?.defaultMode });
    return dir;
  }

  async #secret(name: string): Promise<[string, Buffer][]> {
    const { data } = await this.#kubernetes.call<{ data: Record<string, string> }>("GET", `${CORE}/secrets/${name}`);
    return Object.entries(data).map(([key, text]) => [key, Buffer.from(text, "base64")]);
  }

  async #environmentOf({ pod }: Placed, { env = [], envFrom = [] }: Container): Promise<Map<string, string>> {
    const { hostname, port } = new URL(this.#kubernetes.url);
    const given = {
      PATH: process.env["PATH"] ?? "",
      HOME: "/home/node",
      KUBERNETES_SERVICE_HOST: hostname,
      KUBERNETES_SERVICE_PORT: port,
    };
    const all = new Map(Object.entries(given));
    for (const { secretRef } of envFrom)
      for (const [name, bytes] of await this.#secret(secretRef.name)) all.set(name, String(bytes));
    const fields: Record<string, string> = {
      "metadata.name": pod.metadata.name,
      "status.podIP": this.ipOf(pod.metadata.name),
    };
    for (const { name, value = "", valueFrom } of env)
      all.set(name, valueFrom === undefined ? expand(value, all) : must(fields[valueFrom.fieldRef.fieldPath], name));
    return all;
  }

  async #commandOf(placed: Placed, container: Container, volumes: ReadonlyMap<string, string>): Promise<CommandLine> {
    const env = await this.#environmentOf(placed, container);
    // The volumes lie below /tmp, so that is covered last.
    const mounts = [
      { from: CHECKOUT, mountPath: "/run/image", readOnly: true },
      ...container.volumeMounts.map((it) => ({ ...it, from: volumes.get(it.name) })),
    ]
      .toSorted((a, b) => Number(a.mountPath === "/tmp") - Number(b.mountPath === "/tmp"))
      .map(({ from, mountPath, readOnly }) => {
        expectThat(/^\/(tmp$|run\/|var\/(lib|run)\/)/.test(mountPath), `${mountPath} would be made on this computer`);
        return `mkdir -p ${mountPath}; mount --bind ${readOnly === true ? "-r" : ""} '${from}' ${mountPath}`;
      });
    const script = [
      "set -e",
      "mount -t tmpfs none /run",
      "mount -t tmpfs none /var/lib",
      ...mounts,
      "cd /run/image",
      'exec "$@"',
    ].join("\n");
    const { runAsUser, fsGroup } = placed.pod.spec.securityContext;
    const user = HAS_USERS ? ["setpriv", `--reuid=${runAsUser}`, `--regid=${fsGroup}`, "--clear-groups"] : [];
    const words = [...(container.command ?? ENTRYPOINT), ...(container.args ?? [])].map((word) => expand(word, env));
    const variables = [...env].map((pair) => pair.join("="));
    return [
      ...this.#network.within(placed.slot),
      "unshare",
      "--mount",
      "sh",
      "-c",
      script,
      "pod",
      ...user,
      "env",
      "-i",
      ...variables,
      ...words,
    ];
  }

  #writeNames(): void {
    const lines = [...this.#placed].map(
      ([name, { pod }]) => `${this.ipOf(name)} ${name}.${pod.spec.subdomain}.default.svc.cluster.local`,
    );
    writeFileSync(join(this.#dir, "hosts"), ["127.0.0.1 localhost", ...lines, ""].join("\n"));
  }
}

function expand(text: string, env: ReadonlyMap<string, string>): string {
  return text.replaceAll(/\$\((\w+)\)/g, (whole, name: string) => env.get(name) ?? whole);
}
