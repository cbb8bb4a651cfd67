/**
 * The thread that creates HTTP load: GET requests on kept-alive connections, over bare sockets. A full HTTP client would need
 * more time than the server, and limit the result.
 */
import { connect, type Socket } from "node:net";
import { connect as connectSecurely } from "node:tls";
import { parentPort } from "node:worker_threads";
import { must } from "@patina/base";
import { percentile } from "../rounds.js";
import type { LoadOrder, LoadReport } from "./http-load.js";

const HEAD_END = "\r\n\r\n";

const port = must(parentPort, "a parent thread");
port.on("message", (order: LoadOrder) => {
  run(order).then(
    (report) => port.postMessage(report),
    // Ends this thread, and with it the wait in the parent.
    (thrown: unknown) =>
      setImmediate(() => {
        throw thrown;
      }),
  );
});

async function run({ port: serverPort, connections, durationMs, paths, token }: LoadOrder): Promise<LoadReport> {
  const startMs = performance.now();
  const endMs = startMs + durationMs;
  let asked = 0;
  const nextPath = (): string | undefined => (performance.now() < endMs ? paths[asked++ % paths.length] : undefined);
  const timesMs: number[] = [];
  const at = { host: "127.0.0.1", port: serverPort };
  // Checking the certificate would happen once a connection, and not change the rate.
  const open = (): Socket =>
    token === undefined ? connect({ ...at, noDelay: true }) : connectSecurely({ ...at, rejectUnauthorized: false });
  const headers = token === undefined ? "" : `\r\nauthorization: Bearer ${token}`;
  await Promise.all(Array.from({ length: connections }, () => askInTurn(open(), { nextPath, headers }, timesMs)));
  const elapsedMs = performance.now() - startMs;
  return { responses: timesMs.length, elapsedMs, p99Ms: percentile(timesMs, 0.99) };
}

/** Sends one request after the other until no path is left, and records how long each answer took. */
async function askInTurn(
  socket: Socket,
  { nextPath, headers }: { readonly nextPath: () => string | undefined; readonly headers: string },
  timesMs: number[],
): Promise<void> {
  return new Promise((resolve, reject) => {
    let askedMs = 0;
    let received = "";
    const ask = (): void => {
      const path = nextPath();
      askedMs = performance.now();
      if (path !== undefined) return void socket.write(`GET ${path} HTTP/1.1\r\nhost: 127.0.0.1${headers}${HEAD_END}`);
      socket.removeAllListeners("close");
      socket.destroy();
      resolve();
    };
    socket.setEncoding("latin1"); // One character per byte, so that lengths are in bytes.
    socket.on("data", (text: string) => {
      received += text;
      const length = responseLength(received);
      if (length === undefined || received.length < length) return;
      if (!received.startsWith("HTTP/1.1 200 ")) return void socket.destroy(new Error(received.slice(0, 200)));
      received = received.slice(length);
      timesMs.push(performance.now() - askedMs);
      ask();
    });
    socket.on("encrypted" in socket ? "secureConnect" : "connect", ask);
    socket.on("error", reject);
    socket.on("close", () => reject(new Error("the server closed a connection that was in use")));
  });
}

/** The length of the first response in the text; undefined while its head is incomplete. */
function responseLength(text: string): number | undefined {
  const headEnd = text.indexOf(HEAD_END);
  if (headEnd === -1) return undefined;
  const length = /\r\ncontent-length: *(\d+)/i.exec(text.slice(0, headEnd))?.[1];
  if (length === undefined) throw new Error(`a response without a length: ${text.slice(0, headEnd)}`);
  return headEnd + HEAD_END.length + Number(length);
}
