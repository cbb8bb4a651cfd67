/**
 * An HTTP and WebSocket proxy for one app. Usage: node proxy.mjs APP PORT
 * Set PATINA_ADDR to a comma-separated list of agent URLs, with the nearest agent first.
 * For a secured fleet, also set PATINA_TOKEN to a token, and PATINA_CA to the path of the cluster's ca.crt.
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { createConnection } from "node:net";
import { pipeline } from "node:stream/promises";
import { connect, followApp } from "../bundle/index.js"; // In your code, import from "patina".

const TRIES_MAX = 3;
const CONNECT_WITHIN_MS = 1000;
const SILENT_MAX_MS = 30_000;

const [name = "hello", port = "8004"] = process.argv.slice(2);
const { PATINA_ADDR = "http://127.0.0.1:7107", PATINA_TOKEN: token, PATINA_CA } = process.env;
const patina = connect(PATINA_ADDR.split(","), { token, ca: PATINA_CA && readFileSync(PATINA_CA) });
const app = await followApp(patina, name);

/** Connects to one of the app's machines. Only the connection is retried, so a request is never sent twice. */
async function dial() {
  const tried = [];
  for (let machine = app.pick(); machine && tried.length < TRIES_MAX; machine = app.pick(tried)) {
    const socket = createConnection(machine.port ?? 80, machine.host);
    try {
      await once(socket, "connect", { signal: AbortSignal.timeout(CONNECT_WITHIN_MS) });
      return socket.setTimeout(SILENT_MAX_MS, () => socket.destroy());
    } catch {
      socket.destroy();
      app.reportFailure(machine); // Later requests avoid this machine for a while.
      tried.push(machine);
    }
  }
  throw new Error(`no machine of ${name} accepts a connection; ${tried.length} were tried`);
}

/** @param {import("node:http").IncomingMessage} asked @param {import("node:http").ServerResponse} response */
async function forward(asked, response) {
  const socket = await dial();
  response.once("close", () => socket.destroy());
  const { method, url: path, headers } = asked;
  const onward = request({ method, path, headers, createConnection: () => socket });
  // A machine may respond and close the connection before it has read the whole request.
  const [answer] = await once(asked.pipe(onward.on("error", () => asked.resume())), "response");
  await pipeline(answer, response.writeHead(answer.statusCode, answer.headers));
}

/** @param {import("node:http").IncomingMessage} asked @param {import("node:stream").Duplex} caller @param {Buffer} head */
async function tunnel({ method, url, rawHeaders }, caller, head) {
  // A WebSocket may stay idle for a long time, so TCP keep-alives replace the timeout.
  const socket = (await dial()).setTimeout(0).setKeepAlive(true, SILENT_MAX_MS);
  const headers = rawHeaders.map((text, at) => (at % 2 === 0 ? `${text}: ` : `${text}\r\n`)).join("");
  socket.write(Buffer.concat([Buffer.from(`${method} ${url} HTTP/1.1\r\n${headers}\r\n`, "latin1"), head]));
  await pipeline(caller, socket, caller).finally(() => socket.destroy());
}

const server = createServer({ keepAlive: true, keepAliveInitialDelay: SILENT_MAX_MS }, (asked, response) => {
  forward(asked, response).catch((/** @type {unknown} */ error) => {
    if (response.headersSent) response.destroy();
    else response.writeHead(502).end(`${String(error)}\n`);
  });
});
server.on("upgrade", (asked, caller, head) => {
  caller.on("error", () => caller.destroy());
  tunnel(asked, caller, head).catch(() => caller.resume().end("HTTP/1.1 502 Bad Gateway\r\nConnection: close\r\n\r\n"));
});
server.listen(Number(port), "127.0.0.1", () => console.log(`${name} is at http://127.0.0.1:${port}/`));
