/** Which requests the direct route answers. */
import { once } from "node:events";
import { createServer, request } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { withFastPath } from "./direct-route.ts";

const server = createServer(
  withFastPath(
    (url) => {
      if (url === "/left") return undefined;
      if (url === "/thrown") throw new Error("not for the direct route");
      if (url === "/later") return (send) => void setImmediate(send, { status: 200, json: '"later"', bytes: 7 });
      if (url === "/thrown-later") return () => expect.unreachable("too many wait");
      return { status: 200, json: '"direct: é"', bytes: 12 };
    },
    async (_request, response) => void response.end("framework"),
  ),
);

beforeAll(async () => {
  await once(server.listen(0, "127.0.0.1"), "listening");
});
afterAll(() => void server.close());

async function ask(method: string, path: string, headers: Record<string, string> = {}, body = ""): Promise<string> {
  const { port } = server.address() as AddressInfo;
  const asked = request({ host: "127.0.0.1", port, method, path, headers, agent: false });
  const answer = once(asked, "response") as Promise<[AsyncIterable<Buffer>]>;
  asked.end(body);
  const chunks: Buffer[] = [];
  for await (const chunk of (await answer)[0]) chunks.push(chunk);
  return Buffer.concat(chunks).toString();
}

describe("the direct route", () => {
  test("answers a plain GET in UTF-8", async () => {
    expect(await ask("GET", "/")).toBe('"direct: é"');
    expect(await ask("GET", "/", { "content-longevity": "1", "x-forwarded-encode": "none" })).toBe('"direct: é"');
  });

  test("may answer later, but leaves a pipelined request to the framework, which limits those", async () => {
    expect([await ask("GET", "/later"), await ask("GET", "/thrown-later")]).toEqual(['"later"', "framework"]);
    const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
    socket.write("GET /later HTTP/1.1\r\nHost: a\r\n\r\nGET /later HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
    expect(await text(socket)).toMatch(/"later".*framework/s);
  });

  test.each([
    ["another method", "POST", "/", {}, ""],
    ["a body of a length, however that is written", "GET", "/", { "CONTENT-Length": "4" }, "body"],
    ["a body in chunks", "GET", "/", { "Transfer-Encoding": "chunked" }, "body"],
    ["what the direct route leaves", "GET", "/left", {}, ""],
    ["what it throws over", "GET", "/thrown", {}, ""],
  ])("%s is the framework's", async (_what, method, path, headers, body) => {
    expect(await ask(method, path, headers, body)).toBe("framework");
  });
});
