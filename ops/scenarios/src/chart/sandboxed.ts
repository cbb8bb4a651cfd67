/** Installs the chart with the commands of the guide. Its pods form a fleet, change their addresses, and restore a region from S3. */
import { once } from "node:events";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { PatinaClient } from "@patina/api/client";
import { must } from "@patina/base";
import { startCephServer } from "@patina/checkpoint/testing";
import { monotonicMs, whyUnreachable } from "@patina/system";
import {
  actAsOperator,
  CHECKOUT,
  expectThat,
  Kubernetes,
  Network,
  outputOf,
  PATINA,
  playInSandbox,
  runCommand,
  runPatina,
  seconds,
  succeeds,
  until,
  XdsClient,
} from "@patina/testkit";
import { Kubelet } from "./kubelet.ts";

/** This process, as the pods see it. */
const HUB = "10.77.0.1";
const S3_PORT = 9000;
const REGION = ["iad-0", "iad-1", "iad-2"];
/** Two global agents, the region, and the registrar. */
const PODS = 6;
/** Each start of a pod takes another address. */
const ADDRESSES = 4 * PODS;
const WITHIN_MS = 120_000;
/** Services lead to a deleted pod until every node has changed its rules. */
const SERVICE_LAG_MS = 3000;

const apiOf = (pod: string): string => `https://${pod}.${pod.replace(/-\d+$/, "")}.default.svc.cluster.local:8080`;
const clientOf = (pod: string): PatinaClient => new PatinaClient(apiOf(pod));
const patina = async (...args: string[]): Promise<string> =>
  outputOf(
    runPatina(args, {
      PATINA_ADDR: apiOf("global-0"),
      PATINA_IDENTITY: "patina-fleet/operator",
      XDG_CONFIG_HOME: process.cwd(),
    }),
  );

async function step(what: string, work: () => Promise<unknown>): Promise<void> {
  const beganMs = monotonicMs();
  await work();
  process.stdout.write(`  ok      ${what} (${seconds(monotonicMs() - beganMs)})\n`);
}

/** Returns the store's URL, and writes `s3.env`. */
async function startStore(): Promise<string> {
  const ceph = await startCephServer();
  const relay = createServer((socket) => {
    const onward = connect(Number(new URL(ceph.endpoint).port), "127.0.0.1");
    socket
      .on("error", () => onward.destroy())
      .pipe(onward.on("error", () => socket.destroy()))
      .pipe(socket);
  });
  await once(relay.listen(S3_PORT, HUB), "listening");
  const profiles = readFileSync(must(ceph.env["AWS_SHARED_CREDENTIALS_FILE"], "keys"), "utf8");
  const keys = profiles
    .split("\n")
    .slice(1, 3)
    .map((line) => line.replace(/^(\w+) = /, (_, name: string) => `${name.toUpperCase()}=`));
  writeFileSync("s3.env", [...keys, "AWS_EC2_METADATA_DISABLED=true", ""].join("\n"));
  return (await ceph.newStoreUrl({ endpoint: `http://${HUB}:${S3_PORT}` })).replace(
    "profile=default",
    "region=us-east-1",
  );
}

async function install(kubernetes: Kubernetes, store: string): Promise<void> {
  const guide = readFileSync(join(CHECKOUT, "ops/guide/operate/kubernetes.md"), "utf8");
  const commands = must(/```sh\n([^]*?)```/.exec(guide)?.[1], "the guide's commands");
  symlinkSync(join(CHECKOUT, "infra"), "infra");
  // The namespace refuses pods with more rights than the strictest standard allows.
  const strict = "kubectl label namespace default pod-security.kubernetes.io/enforce=restricted";
  const script = `patina() { '${process.execPath}' '${PATINA}' "$@"; }\n${strict}\n${commands}`;
  const env = { KUBECONFIG: kubernetes.kubeconfig, HOME: process.cwd(), IMAGE: "patina", STORE: store };
  await outputOf(runCommand("bash", ["-ec", script], env));
  for (const pod of ["global-0", ...REGION])
    actAsOperator(apiOf(pod), pod.replace(/-\d+$/, ""), "patina-fleet/operator");
}

/** The nodes of the region, once each sees the two others. */
async function untilFormed(): Promise<string[]> {
  const nodes: string[] = [];
  for (const pod of REGION) {
    await until(
      `${pod} sees two members`,
      async () => {
        const { members } = await clientOf(pod).request<{ members: { state: string }[] }>("/v1/members");
        return members.filter(({ state }) => state === "alive").length === 2;
      },
      WITHIN_MS,
    );
    nodes.push((await clientOf(pod).request<{ node: string }>("/v1/digest")).node);
  }
  return nodes;
}

/** Starts one more pod of the app, and waits until a router lists all of them as passing. */
async function grow(kubernetes: Kubernetes, count: number): Promise<void> {
  await kubernetes.addPod("web", `web-${count}`);
  await kubernetes.setPod(`web-${count}`, `10.8.0.${count}`, true);
  let answer = "";
  await until(
    () => `a router lists ${count} pods: ${answer}`,
    async () => {
      answer = await clientOf("global-0").text("/v1/apps/web/endpoints").catch(String);
      return answer.match(/"passing"/g)?.length === count;
    },
    WITHIN_MS,
  );
}

async function checkXds(kubelet: Kubelet): Promise<void> {
  const body = { right: "discover", expires_in_seconds: 3600 };
  const { token } = await clientOf("iad-2").request<{ token: string }>("/v1/tokens", { method: "POST", body });
  const client = await XdsClient.open(`${kubelet.ipOf("iad-2")}:18000`, { apps: ["web"], token });
  await until("xDS has the pod", () => client.lists("web").at(-1)?.[0] === "0 iad 10.8.0.1:80");
  client.close();
}

/** Stops a pod as a rolling restart does, while new connections still arrive through its Services. */
async function stopInUse(kubelet: Kubelet, pod: string): Promise<void> {
  const [ip, endMs] = [kubelet.ipOf(pod), monotonicMs() + SERVICE_LAG_MS];
  const isLeftAlone = async (): Promise<boolean> => {
    for (const port of [8080, 18000]) {
      const why = await whyUnreachable(`${ip}:${port}`);
      expectThat(why === undefined, `${pod} accepts connections while it is in its Services: ${why}`);
    }
    return monotonicMs() > endMs;
  };
  await Promise.all([until(`the Services have left ${pod}`, isLeftAlone), kubelet.deletePod(pod, "stop")]);
}

async function restore(kubelet: Kubelet): Promise<void> {
  // The registrar would write its own rows again, so only this one proves the restore.
  await clientOf("iad-2").transact(["INSERT INTO machines (id, app) VALUES ('kept', 'db')"]);
  await patina("verify", "--all", "--within", "60");
  await patina("checkpoint", "create", "--region", "iad");
  await Promise.all(REGION.map(async (pod) => kubelet.deletePod(pod, "kill")));
  for (const pod of REGION) kubelet.loseVolume(`data-${pod}`);
  await kubelet.runPods(PODS);
  await untilFormed();
  for (const pod of REGION) {
    const { rows } = await clientOf(pod).query("SELECT app FROM machines WHERE id = 'kept'");
    expectThat(rows.join() === "db", `${pod} has the row from before the loss`);
  }
}

await playInSandbox("the Helm chart", async (dir) => {
  const network = new Network(ADDRESSES);
  mkdirSync(join(dir, "node"));
  process.chdir(dir);
  const [store, kubernetes] = [await startStore(), await Kubernetes.start(join(dir, "kubernetes"), HUB)];
  const kubelet = new Kubelet(kubernetes, network, join(dir, "node"));
  const untilWell = async () =>
    until("patina status succeeds", async () => succeeds(patina("status")), WITHIN_MS).catch(async () =>
      patina("status"),
    );
  await step("helm installs both releases", async () => install(kubernetes, store));
  let nodes: string[] = [];
  await step("the pods form a fleet, and one has enrolled", async () => {
    await kubelet.runPods(PODS);
    nodes = await untilFormed();
    await untilWell();
  });
  await step("a labelled Service is in a router's list, and in xDS", async () => {
    await kubernetes.call("PATCH", "/api/v1/namespaces/default", { metadata: { labels: null } });
    await kubernetes.addService("web", 80);
    await grow(kubernetes, 1);
    await checkXds(kubelet);
  });
  await step(
    "the region's pods get new addresses in turn and refuse no connection, then all pods at once",
    async () => {
      for (const pod of REGION) {
        await stopInUse(kubelet, pod);
        await kubelet.runPods(PODS);
      }
      await grow(kubernetes, 2);
      await Promise.all(kubelet.names.map(async (pod) => kubelet.deletePod(pod, "kill")));
      await kubelet.runPods(PODS);
      expectThat((await untilFormed()).join() === nodes.join(), "the pods are the same nodes as before");
      await grow(kubernetes, 3);
      await untilWell();
    },
  );
  await step("the region loses all volumes, and restores itself from S3", async () => {
    await restore(kubelet);
    await grow(kubernetes, 4);
    await patina("workers", "remove", "--keep-rows", must(nodes[2], "the node that had enrolled"), "--region", "iad");
    await patina("verify", "--all", "--within", "60");
    await untilWell();
  });
});
