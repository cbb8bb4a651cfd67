/** A real API server of Kubernetes with etcd and controllers, on loopback. No kubelet runs, so tests set the status of pods. */
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { Agent, request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { messageOf } from "@patina/base";
import { freePorts } from "@patina/security/testing";
import { PATINA } from "../processes/programs.ts";
import { Service } from "../processes/service.ts";
import { expectThat, until } from "../until.ts";

export const KUBERNETES_PROGRAMS = ["etcd", "kube-apiserver", "kube-controller-manager"] as const;

const TOKEN = "admin-token";
const NODE = "node-1";
/** Outlasts a restart of the API server. */
const ANSWER_WITHIN_MS = 120_000;
const CONTROLLERS = "endpointslice,statefulset,deployment,replicaset,serviceaccount,disruption";
const PODS = "/api/v1/namespaces/default/pods";

export class Kubernetes {
  readonly url: string;
  readonly kubeconfig: string;
  readonly apiServer: Service;
  readonly #dir: string;
  readonly #ca: string;
  readonly #services: Service[];
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 8 });

  private constructor(dir: string, port: number, host: string) {
    this.#dir = dir;
    this.url = `https://${host}:${port}`;
    this.kubeconfig = join(dir, "kubeconfig");
    this.#ca = join(dir, "apiserver.crt");
    const [key, tokens, etcd] = [join(dir, "accounts.key"), join(dir, "tokens"), `http://127.0.0.1:${port + 1}`];
    const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
    writeFileSync(key, privateKey.export({ type: "pkcs1", format: "pem" }));
    writeFileSync(tokens, `${TOKEN},admin,1,system:masters\n`);
    const config = {
      "current-context": "test",
      clusters: [{ name: "test", cluster: { server: this.url, "certificate-authority": this.#ca } }],
      users: [{ name: "test", user: { token: TOKEN } }],
      contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
    };
    writeFileSync(this.kubeconfig, JSON.stringify(config), { mode: 0o600 });
    const service = (name: string, flags: Record<string, string | number | boolean>): Service => {
      const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
      return new Service({ name, command: [name, ...args], log: join(dir, `${name}.log`) });
    };
    this.apiServer = service("kube-apiserver", {
      "etcd-servers": etcd,
      "bind-address": host,
      "advertise-address": host,
      "secure-port": port,
      "endpoint-reconciler-type": "none",
      "cert-dir": dir,
      "token-auth-file": tokens,
      "authorization-mode": "RBAC",
      "service-account-key-file": key,
      "service-account-signing-key-file": key,
      "service-account-issuer": this.url,
      "service-cluster-ip-range": "198.51.100.0/24",
    });
    const urls = { "listen-client-urls": etcd, "advertise-client-urls": etcd };
    this.#services = [
      service("etcd", { "data-dir": join(dir, "etcd"), ...urls, "listen-peer-urls": `http://127.0.0.1:${port + 2}` }),
      this.apiServer,
      service("kube-controller-manager", {
        kubeconfig: this.kubeconfig,
        "leader-elect": false,
        "secure-port": 0,
        "kube-api-qps": 200,
        controllers: CONTROLLERS,
      }),
    ];
  }

  /** `host` is another address of this computer, for a sandbox whose pods have their own loopback. */
  static async start(dir: string, host = "127.0.0.1"): Promise<Kubernetes> {
    mkdirSync(dir, { recursive: true });
    const cluster = new Kubernetes(dir, await freePorts(3), host);
    try {
      for (const service of cluster.#services.slice(0, -1)) service.launch();
      await cluster.call("GET", "/readyz");
      cluster.#services.at(-1)?.launch();
      await cluster.call("POST", "/api/v1/nodes", { metadata: { name: NODE } });
      const account = "/api/v1/namespaces/default/serviceaccounts/default";
      await until(
        "the controllers run",
        async () => (await cluster.#send("GET", account)).status === 200,
        ANSWER_WITHIN_MS,
      );
      return cluster;
    } catch (thrown) {
      await cluster.stop();
      throw thrown;
    }
  }

  async stop(): Promise<void> {
    this.#agent.destroy();
    await Promise.all(this.#services.map(async (service) => service.kill()));
  }

  /** Calls as the administrator, and repeats the call while the server is down. A repetition may find its work done. */
  async call<T = unknown>(method: string, path: string, body?: object): Promise<T> {
    let [last, tries] = [{ status: 0, text: "" }, 0];
    const isAnswered = async (): Promise<boolean> => {
      tries++;
      last = await this.#send(method, path, body);
      return last.status !== 0 && last.status !== 429 && last.status < 500;
    };
    await until(() => `${method} ${path}: ${last.text} ${this.apiServer.lastWords()}`, isAnswered, ANSWER_WITHIN_MS);
    const isDone = tries > 1 && last.status === (method === "DELETE" ? 404 : 409);
    expectThat(last.status < 300 || isDone, `${method} ${path}: ${last.text}`);
    return (last.text.startsWith("{") ? JSON.parse(last.text) : undefined) as T;
  }

  /** A directory like the one that a pod of this service account has. */
  async accountDir(name: string, namespace = "default"): Promise<string> {
    const dir = join(this.#dir, `${namespace}-${name}`);
    const path = `/api/v1/namespaces/${namespace}/serviceaccounts/${name}/token`;
    const { status } = await this.call<{ status: { token: string } }>("POST", path, { spec: {} });
    mkdirSync(dir, { recursive: true });
    writeFileSync(join(dir, "token"), status.token);
    copyFileSync(this.#ca, join(dir, "ca.crt"));
    return dir;
  }

  /** Not yet started. Its account may only list and watch EndpointSlices. */
  async registrar(cluster: string, agents: readonly string[], env: Service["env"]): Promise<Service> {
    const [rbac, metadata] = ["/apis/rbac.authorization.k8s.io/v1", { name: cluster }];
    const rules = [{ apiGroups: ["discovery.k8s.io"], resources: ["endpointslices"], verbs: ["list", "watch"] }];
    const subjects = [{ kind: "ServiceAccount", namespace: "default", ...metadata }];
    await this.call("POST", "/api/v1/namespaces/default/serviceaccounts", { metadata });
    await this.call("POST", `${rbac}/clusterroles`, { metadata, rules });
    await this.call("POST", `${rbac}/clusterrolebindings`, {
      metadata,
      subjects,
      roleRef: { kind: "ClusterRole", ...metadata },
    });
    const place = ["--kubernetes-api", this.url, "--kubernetes-account", await this.accountDir(cluster)];
    const command = [
      process.execPath,
      PATINA,
      "register",
      "--kubernetes",
      cluster,
      ...place,
      "--agent",
      agents.join(),
    ] as const;
    return new Service({ name: "registrar", command, env, log: join(this.#dir, `registrar-${cluster}.log`) });
  }

  /** A Service that makes the pods of `addPod` machines of this app. */
  async addService(app: string, port: number): Promise<void> {
    const metadata = { name: app, labels: { "patina/app": app } };
    await this.call("POST", "/api/v1/namespaces/default/services", {
      metadata,
      spec: { selector: { app }, ports: [{ port }] },
    });
  }

  async addPod(app: string, name: string): Promise<void> {
    const spec = { nodeName: NODE, automountServiceAccountToken: false, containers: [{ name: app, image: app }] };
    await this.call("POST", PODS, { metadata: { name, labels: { app } }, spec });
  }

  /** Reports what a kubelet would. */
  async setPod(name: string, ip: string, isReady: boolean): Promise<void> {
    const conditions = [{ type: "Ready", status: isReady ? "True" : "False" }];
    await this.call("PATCH", `${PODS}/${name}/status`, {
      status: { phase: "Running", podIP: ip, podIPs: [{ ip }], conditions },
    });
  }

  /** The pod terminates, and then it is gone. */
  async deletePod(name: string): Promise<void> {
    await this.call("DELETE", `${PODS}/${name}`);
    await this.call("DELETE", `${PODS}/${name}?gracePeriodSeconds=0`);
  }

  /** The status 0 stands for no answer. */
  async #send(method: string, path: string, body?: object): Promise<{ status: number; text: string }> {
    if (!existsSync(this.#ca)) return { status: 0, text: "the server has no certificate yet" };
    const type = method === "PATCH" ? "application/merge-patch+json" : "application/json";
    const headers = { authorization: `Bearer ${TOKEN}`, "content-type": type };
    try {
      const sent = request(this.url + path, { method, headers, ca: readFileSync(this.#ca), agent: this.#agent });
      sent.on("error", () => undefined).end(body && JSON.stringify(body)); // Reading the answer throws it.
      const [response] = (await once(sent, "response")) as [IncomingMessage];
      return { status: response.statusCode ?? 0, text: await text(response) };
    } catch (thrown) {
      return { status: 0, text: messageOf(thrown) };
    }
  }
}
