/** Real gRPC clients that call `xds:///web` in a loop and repeat no call. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { needs } from "@patina/base/testing";
import { type Fleet, guideBlock, type Host, outputOf, type Started, startProgram } from "@patina/testkit";

const require = createRequire(import.meta.url);

/** Each prints a line for each call: the machine that has answered, or the failure. */
const NODE = `
  const grpc = require(${JSON.stringify(require.resolve("@grpc/grpc-js"))});
  require(${JSON.stringify(require.resolve("@grpc/grpc-js-xds"))}).register();
  const client = new grpc.Client("xds:///web", grpc.credentials.createInsecure());
  const call = () => client.makeUnaryRequest("/test.Web/Who", Buffer.from, String, "", { deadline: Date.now() + 1000 * process.argv[1] }, (error, host) => {
    console.log(error ? "failed " + JSON.stringify(error.message) : host);
    setTimeout(call, Number(process.argv[2]));
  });
  call();`;
const PYTHON = `
import grpc, sys, time
who = grpc.insecure_channel("xds:///web").unary_unary("/test.Web/Who")
while True:
    try: print(who(b"", timeout=float(sys.argv[1])).decode(), flush=True)
    except grpc.RpcError as error: print("failed", repr(error.details()), flush=True)
    time.sleep(float(sys.argv[2]) / 1000)`;

export function hasPythonGrpc(): boolean {
  return !needs("python3").skip && spawnSync("python3", ["-c", "import grpc"]).status === 0;
}

/** It runs in iad with the guide's bootstrap, and asks `agent`. Node's client has no TLS, so that agent must let it in without. */
export async function startGrpcCaller(
  fleet: Fleet,
  language: "node" | "python",
  agent: Host,
  deadlineSeconds = 25,
  pauseMs = 20,
): Promise<Started> {
  const [dir, { cluster }] = [mkdtempSync(join(fleet.dir, language)), agent];
  const holder = ["--name", "shop", "--right", "discover"];
  await outputOf(fleet.patina("tls", "client", "--ca", fleet.authority(cluster), ...holder, "--out", dir));
  const bootstrap = guideBlock(fleet, "integrate/xds", "json")
    .replace("patina-iad:18000", agent.xds)
    .replaceAll("/etc/patina-client/iad", join(dir, cluster));
  const file = join(dir, "bootstrap.json");
  writeFileSync(file, language === "node" ? bootstrap.replace('"type": "tls"', '"type": "insecure"') : bootstrap);
  const env = { GRPC_XDS_BOOTSTRAP: file, GRPC_VERBOSITY: "NONE", no_grpc_proxy: "127.0.0.0/8,10.0.0.0/8" };
  return language === "node"
    ? startProgram(process.execPath, ["-e", NODE, String(deadlineSeconds), String(pauseMs)], env)
    : startProgram("python3", ["-c", PYTHON, String(deadlineSeconds), String(pauseMs)], env);
}
