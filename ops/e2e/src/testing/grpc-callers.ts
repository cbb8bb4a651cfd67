/** Real gRPC clients that call `xds:///web` in a loop and repeat no call, and machines that answer them and Envoy. */
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { createServer as createHttp2Server } from "node:http2";
import { createRequire } from "node:module";
import { createServer, type Socket } from "node:net";
import { needs } from "@patina/base/testing";
import { type Started, startProgram } from "@patina/testkit";

const require = createRequire(import.meta.url);

/** Each prints a line for each call: the machine that has answered, or the failure. */
const NODE = `
  const grpc = require(${JSON.stringify(require.resolve("@grpc/grpc-js"))});
  require(${JSON.stringify(require.resolve("@grpc/grpc-js-xds"))}).register();
  const client = new grpc.Client("xds:///web", grpc.credentials.createInsecure());
  const call = () => client.makeUnaryRequest("/test.Web/Who", Buffer.from, String, "", { deadline: Date.now() + 25000 }, (error, host) => {
    console.log(error ? "failed " + JSON.stringify(error.message) : host);
    setTimeout(call, 20);
  });
  call();`;
const PYTHON = `
import grpc, time
who = grpc.insecure_channel("xds:///web").unary_unary("/test.Web/Who")
while True:
    try: print(who(b"", timeout=25).decode(), flush=True)
    except grpc.RpcError as error: print("failed", repr(error.details()), flush=True)
    time.sleep(0.02)`;

export function hasPythonGrpc(): boolean {
  return !needs("python3").skip && spawnSync("python3", ["-c", "import grpc"]).status === 0;
}

export function startGrpcCaller(language: "node" | "python", bootstrap: string): Started {
  const env = { GRPC_XDS_BOOTSTRAP: bootstrap, GRPC_VERBOSITY: "NONE", no_grpc_proxy: "127.0.0.0/8" };
  return language === "node"
    ? startProgram(process.execPath, ["-e", NODE], env)
    : startProgram("python3", ["-c", PYTHON], env);
}

/** Answers HTTP/1.1 and gRPC on one port, with the text of `answer`. The result closes the port and its connections. */
export async function serveBoth(host: string, port: number, answer: () => string): Promise<() => void> {
  const first = createHttpServer({ keepAliveTimeout: 0 }, (_request, response) => response.end(answer()));
  const second = createHttp2Server((request, response) => {
    const text = Buffer.from(answer());
    response.setHeader("content-type", "application/grpc");
    response.addTrailers({ "grpc-status": "0" });
    request.resume().once("end", () => response.end(Buffer.concat([Buffer.from([0, 0, 0, 0, text.length]), text])));
  });
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket.on("error", () => socket.destroy()));
    socket.once("readable", () => {
      const start = socket.read() as Buffer | null;
      if (start === null) return;
      socket.unshift(start);
      (start.toString().startsWith("PRI") ? second : first).emit("connection", socket);
    });
  });
  await once(server.listen(port, host), "listening");
  return () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
}
