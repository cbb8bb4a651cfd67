/** In a sandbox: pods in iad become ready one by one, and Envoy follows them at a worker of fra. Writes the times to a file. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { expectThat, Fleet, Kubernetes, run, startEnvoy, until } from "@patina/testkit";

const PORT = 8080;
const WITHIN_MS = 60_000;
const [file = "", rounds = ""] = process.argv.slice(2);
process.stdin.on("end", () => process.exit(1)).resume();

run("ip", ["-batch", "-"], "link set lo up\naddr add 192.0.2.1/24 dev lo\n");
await once(
  createServer(({ socket }, response) => response.end(socket.localAddress)).listen(PORT, "0.0.0.0"),
  "listening",
);
const fleet = await Fleet.start({
  hosts: { global: 1, iad: 1, fra: 1 },
  machines: 0,
  settings: ({ xds }) => ({ "xds.address": xds, "checkpoint.schedule": "off" }),
});
const kubernetes = await Kubernetes.start(join(fleet.dir, "kubernetes"));
await kubernetes.addService("web", PORT);
(await kubernetes.registrar("east", [fleet.host("iad-1").api], fleet.env)).launch();
const { entrance } = await startEnvoy(fleet, fleet.host("fra-1"), "fra");
const answer = async (): Promise<string> => fetch(entrance.url).then(async (response) => response.text(), String);
const hasRows = async (count: number): Promise<boolean> =>
  (await fleet.client("iad-1").query("SELECT id FROM machines")).rows.length === count;

const times: number[] = [];
for (let n = 0; n <= Number(rounds); n++) {
  const [name, ip] = [`web-${n}`, `192.0.2.${10 + n}`];
  await kubernetes.addPod("web", name);
  await kubernetes.setPod(name, ip, false);
  await until("the pod has a row", async () => hasRows(n === 0 ? 1 : 2), WITHIN_MS);
  // A round must not wait behind the changes of the last one.
  const quietMs = performance.now() + 1500;
  await until("the controller is idle", () => performance.now() > quietMs);
  const beganMs = performance.now();
  await kubernetes.setPod(name, ip, true);
  while ((await answer()) !== ip) expectThat(performance.now() - beganMs < WITHIN_MS, "Envoy uses the pod");
  if (n === 0) continue; // It has warmed everything up.
  times.push(performance.now() - beganMs);
  await kubernetes.deletePod(`web-${n - 1}`);
  await until("the old pod has no row", async () => hasRows(1), WITHIN_MS);
}
writeFileSync(file, JSON.stringify(times));
await kubernetes.stop();
await fleet.stop();
process.exit(0);
