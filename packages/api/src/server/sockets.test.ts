/** Upgrade requests that are not for our sockets, and requests beyond a listener's limits. */
import { once } from "node:events";
import { Agent, type IncomingMessage, request as httpRequest } from "node:http";
import { connect, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { Hono } from "hono";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { WebSocket } from "ws";
import type { Port } from "./port.ts";
import { serveApi } from "./server.ts";
import type { SocketHandler } from "./sockets.ts";

const app = new Hono();
app.get("/livez", (c) => c.text("alive"));
app.post("/livez", async (c) => c.text(await c.req.text()));
app.post("/refused", async (c) => {
  const reader = c.req.raw.body?.getReader();
  await reader?.read();
  reader?.releaseLock();
  return c.text("refused", 400);
});
app.get("/later", async (c) => c.text(await setImmediate("later")));
app.get("/never", async () => new Promise<Response>(() => undefined));
let server: Port;

beforeEach(async () => {
  const echo: SocketHandler = (socket) => socket.onMessage((message) => socket.send(message));
  const broken: SocketHandler = (socket) => socket.onMessage((message) => void JSON.parse(message));
  const sockets = new Map([
    ["/v1/echo", echo],
    ["/v1/broken", broken],
  ]);
  server = await serveApi(app, { host: "127.0.0.1", port: 0 }, { sockets, limits: { socketsMax: 2 } });
});
afterEach(() => server.close());

const WEBSOCKET = "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n";

async function dial(request: string): Promise<Socket> {
  const socket = connect({ port: server.port, host: "127.0.0.1", allowHalfOpen: true });
  await once(socket, "connect");
  socket.write(`${request}Host: x\r\nConnection: upgrade\r\n\r\n`);
  return socket;
}

const head = (method: string, path: string, rest: string): string => `${method} ${path} HTTP/1.1\r\n${rest}`;

async function answerTo(request: string): Promise<string> {
  const socket = await dial(request);
  const answer = await text(socket);
  socket.end();
  return answer;
}

test("a socket on a wrong or invalid path is refused", async () => {
  for (const path of ["/nothing", "//", "/livez"]) {
    expect(await answerTo(head("GET", path, WEBSOCKET))).toMatch(/^HTTP\/1\.1 404 .*"code":"bad-request"/s);
  }
  expect(await (await fetch(`http://127.0.0.1:${server.port}/livez`)).text()).toBe("alive");
});

describe("a request that offers another protocol", () => {
  const OFFER = { connection: "Upgrade, HTTP2-Settings", upgrade: "h2c", "http2-settings": "AAMAAABk" };

  test.each([
    ["no body", "GET", []],
    ["a small body", "POST", ["{}"]],
    ["a large body", "POST", ["x".repeat(3 << 20)]],
    ["a chunked body", "POST", ["first", "x".repeat(1 << 20), "last"]],
  ])("is served with %s, and leaves its connection open", async (_, method, parts) => {
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    onTestFinished(() => agent.destroy());
    const length = parts.length === 1 ? { "content-length": parts.join("").length } : {};
    const headers = { ...OFFER, ...length };
    for (const isReused of [false, true, true]) {
      const sent = httpRequest({ host: "127.0.0.1", port: server.port, path: "/livez", method, headers, agent });
      for (const part of parts) sent.write(part);
      const [response] = (await once(sent.end(), "response")) as [IncomingMessage];
      const isEchoed = (await text(response)) === (method === "GET" ? "alive" : parts.join(""));
      expect([response.statusCode, isEchoed, sent.reusedSocket]).toEqual([200, true, isReused]);
    }
  });

  test.each([
    ["no body", ""],
    ["a large body", "x".repeat(1 << 20)],
  ])("with %s does not hide that the next headers are too large", async (_, body) => {
    const socket = await dial(head("POST", "/livez", `Upgrade: h2c\r\nContent-Length: ${body.length}\r\n`));
    let answers = "";
    socket.on("data", (bytes) => (answers += String(bytes))).write(body);
    await expect.poll(() => answers.endsWith(`\r\n\r\n${body}`)).toBe(true);
    answers = "";
    socket.write(plain(`/${"a".repeat(17_000)}`));
    await expect.poll(() => answers).toMatch(/^HTTP\/1\.1 431 .*"code":"headers-too-large"/s);
    socket.destroy();
  });

  describe.each([
    ["first", []],
    ["later", ["/livez"]],
  ])("as the %s request of its connection", (_, before) => {
    const open = async (): Promise<{ socket: Socket; answers: () => string }> => {
      const socket = connect(server.port, "127.0.0.1").on("error", () => undefined);
      onTestFinished(() => void socket.destroy());
      let answers = "";
      socket.on("data", (bytes) => (answers += String(bytes)));
      for (const path of before) socket.write(plain(path));
      await expect.poll(() => answers.split("\nalive").length - 1).toBe(before.length);
      answers = "";
      return { socket, answers: () => answers };
    };
    const offer = (body: string): string =>
      head(
        "POST",
        "/livez",
        `Host: x\r\nConnection: upgrade\r\nUpgrade: h2c\r\nContent-Length: ${body.length}\r\n\r\n`,
      ) + body;

    test.each([
      ["no body", ""],
      ["a small body", "one"],
      ["a large body", "x".repeat(200_000)],
    ])("with %s never lets a pipelined request get another's response", async (_kind, body) => {
      const { socket, answers } = await open();
      socket.write(offer(body) + plain("/later"));
      await expect.poll(() => answers().endsWith(`\r\n\r\n${body}`)).toBe(true);
      socket.write(plain("/livez"));
      await expect.poll(() => socket.readableEnded || socket.destroyed || answers().endsWith("alive")).toBe(true);
      expect(answers().match(/HTTP\/1\.1 \d+/g)).toEqual(["HTTP/1.1 200"]);
    });

    test("leaves the connection open if only an empty line follows it", async () => {
      const { socket, answers } = await open();
      socket.write(`${offer("one")}\r\n`);
      await expect.poll(answers).toMatch(/one$/);
      socket.write(plain("/livez"));
      await expect.poll(answers).toMatch(/alive$/);
    });
  });

  test("is an ordinary request at a WebSocket's path too, and a WebSocket can follow it", async () => {
    const socket = await dial(head("GET", "/v1/echo", "Upgrade: h2c\r\n"));
    expect(String(await once(socket, "data"))).toMatch(/^HTTP\/1\.1 404 .*keep-alive/s);
    socket.write(
      `${head("GET", "/v1/echo", WEBSOCKET.replace("websocket", "WebSocket"))}Host: x\r\nConnection: upgrade\r\n\r\n`,
    );
    expect(String(await once(socket, "data"))).toMatch(/^HTTP\/1\.1 101 /);
    // Together, these messages are larger than the limit on headers.
    const message = "x".repeat(100);
    let echoed = "";
    socket.on("data", (bytes: Buffer) => (echoed += bytes.toString("latin1")));
    socket.write(`\x81\xe4\0\0\0\0${message}`.repeat(500), "latin1");
    await expect.poll(() => echoed === `\x81\x64${message}`.repeat(500)).toBe(true);
    socket.destroy();
  });
});

test("the rest of a refused body is discarded, so that its connection can be used again", async () => {
  const body = "x".repeat(2 << 20);
  const refusedAndNext = async (): Promise<string> => {
    const socket = await dial(head("POST", "/refused", `Content-Length: ${body.length}\r\n`));
    socket.write(body + head("GET", "/livez", "Host: x\r\nConnection: close\r\n\r\n"));
    return text(socket).catch(String);
  };
  // The server gives up on the body after half a second, which a busy computer may need for it.
  await expect.poll(refusedAndNext).toMatch(/^HTTP\/1\.1 400 .*refusedHTTP\/1\.1 200 .*alive$/s);
});

test("a request for a tunnel only ends its connection", async () => {
  expect(await answerTo(head("CONNECT", "localhost:80", ""))).toBe("");
});

test("a client that disconnects before its answer affects no other", async () => {
  for (let n = 0; n < 20; n++) (await dial(head("GET", "/nothing", WEBSOCKET))).resetAndDestroy();
  const echo = new WebSocket(`ws://127.0.0.1:${server.port}/v1/echo`);
  await once(echo, "open");
  echo.send("still here");
  expect(String((await once(echo, "message"))[0])).toBe("still here");
});

test("an exception in a handler ends only its connection", async () => {
  const broken = new WebSocket(`ws://127.0.0.1:${server.port}/v1/broken`);
  await once(broken, "open");
  broken.send("no JSON");
  await once(broken, "close");
  expect(await (await fetch(`http://127.0.0.1:${server.port}/livez`)).text()).toBe("alive");
});

test("a client that never closes its side does not delay the server's stop", async () => {
  const socket = await dial(head("GET", "/nothing", WEBSOCKET));
  await once(socket, "data");
  await server.close();
  expect(socket.writableEnded).toBe(false);
  socket.destroy();
});

test("a socket beyond the limit is refused until another one is closed", async () => {
  const open = async (): Promise<WebSocket> => {
    const socket = new WebSocket(`ws://127.0.0.1:${server.port}/v1/echo`);
    await once(socket, "open");
    return socket;
  };
  const [first] = await Promise.all([open(), open()]);
  expect(await answerTo(head("GET", "/v1/echo", WEBSOCKET))).toMatch(/^HTTP\/1\.1 429 .*"code":"too-many"/s);
  first.close();
  await vi.waitFor(open, { timeout: 20_000 });
});

test("a path that is too long is refused with a code", async () => {
  expect(await answerTo(head("GET", `/${"a".repeat(20_000)}`, ""))).toMatch(
    /^HTTP\/1\.1 431 .*"code":"headers-too-large"/s,
  );
});

const plain = (path: string): string => head("GET", path, "Host: x\r\n\r\n");

test.each([
  ["another protocol", head("GET", "/livez", "Upgrade: h2c\r\n"), 200],
  ["a WebSocket", head("GET", "/v1/echo", WEBSOCKET), 101],
  ["a WebSocket on a wrong path", head("GET", "/nothing", WEBSOCKET), 404],
])("a pipelined request for %s is answered after those before it", async (_, upgrade, status) => {
  const socket = await dial(plain("/later") + plain("/livez") + upgrade);
  let answers = "";
  socket.on("data", (bytes) => (answers += String(bytes)));
  await expect.poll(() => answers).toMatch(new RegExp(`later.*aliveHTTP/1.1 ${status} `, "s"));
  socket.destroy();
});

test.each([
  ["another protocol", head("GET", "/livez", "Upgrade: h2c\r\n"), 200],
  ["a WebSocket", head("GET", "/v1/echo", WEBSOCKET), 101],
])("a request for %s is answered behind one that Node refuses by itself", async (_, upgrade, status) => {
  const socket = await dial(head("GET", "/livez", "Host: x\r\nExpect: much\r\n\r\n") + upgrade);
  let answers = "";
  socket.on("data", (bytes) => (answers += String(bytes)));
  await expect.poll(() => answers).toMatch(new RegExp(`^HTTP/1.1 417 .*HTTP/1.1 ${status} `, "s"));
  socket.destroy();
});

test("an upgrade behind an answer without an end ends only its connection", async () => {
  await server.close();
  const sockets = new Map([["/v1/echo", () => undefined]]);
  server = await serveApi(app, { host: "127.0.0.1", port: 0 }, { sockets, limits: { upgradeWaitMs: 10 } });
  expect(await answerTo(plain("/never") + head("GET", "/v1/echo", WEBSOCKET))).toBe("");
  expect(await (await fetch(`http://127.0.0.1:${server.port}/livez`)).text()).toBe("alive");
});
